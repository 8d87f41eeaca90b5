#!/bin/sh
# Installs muster-agent into a disk image with virt-customize (libguestfs), without booting it.
#
#   customize.sh IMAGE AGENT [COORDINATOR]
#
# IMAGE is modified in place, so work on a copy. As of 2026-11-22, only the arguments are tested, not a real image.
set -eu

if [ $# -lt 2 ] || [ $# -gt 3 ] || [ ! -f "$1" ] || [ ! -f "$2" ]; then
  printf 'usage: %s IMAGE AGENT [COORDINATOR]\n' "$0" >&2
  exit 64
fi
image=$1
agent=$2
coordinator=${3:-}

# The URL ends up in a command line in the guest, so restrict its characters.
case $coordinator in
  *[!A-Za-z0-9:/.\[\]_-]*) printf '%s is not a valid coordinator URL\n' "$coordinator" >&2; exit 64 ;;
esac

# Upload under a temporary name, so that the source of "install" differs from its destination.
exec virt-customize -a "$image" \
  --upload "$agent:/usr/lib/muster-agent.new" \
  --chmod 0755:/usr/lib/muster-agent.new \
  --run-command "/usr/lib/muster-agent.new install ${coordinator:+--coordinator $coordinator} --reset" \
  --delete /usr/lib/muster-agent.new \
  --truncate /etc/machine-id \
  --run-command 'muster-agent verify --image' \
  --selinux-relabel
