#!/bin/sh
# Installs muster-agent into an image's root file system, removes machine-specific data, and verifies the result.
#
#   MUSTER_COORDINATOR=https://muster.example.org install-into-tree.sh DIR
#
# MUSTER_AGENT        the executable (default: muster-agent in PATH); it must run on this machine
# MUSTER_COORDINATOR  the coordinator's URL (default: none, so it must be set through user-data)
# MUSTER_RELEASE_KEY  file with the public release keys, for self-update (default: none)
# MUSTER_OPTIONS      extra options for "muster-agent install", separated by spaces
set -eu

if [ $# -ne 1 ] || [ ! -d "$1" ]; then
  printf 'usage: %s DIR   (the root tree of an image)\n' "$0" >&2
  exit 64
fi
root=$1
agent=${MUSTER_AGENT:-muster-agent}

set -- --root "$root"
[ -z "${MUSTER_COORDINATOR:-}" ] || set -- "$@" --coordinator "$MUSTER_COORDINATOR"
[ -z "${MUSTER_RELEASE_KEY:-}" ] || set -- "$@" --release-key "$MUSTER_RELEASE_KEY"
# shellcheck disable=SC2086 # Options are separated by spaces.
"$agent" install "$@" --reset ${MUSTER_OPTIONS:-}
"$agent" verify --root "$root" --image
