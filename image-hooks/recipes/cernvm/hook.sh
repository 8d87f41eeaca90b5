#!/bin/sh
# Build hook for CernVM 5 and other images that are built as containers. Call it with the root file system after
# installing packages and before packing or publishing the image. In CernVM 5, it must run after the patchelf step, which
# rewrites every executable in the tree, so that the agent would no longer match its manifest.
# It has never been tried in CernVM's own build.
#
#   hook.sh ROOTFS
#
# In a Dockerfile, where the tree is "/", use these lines instead:
#
#   COPY muster-agent /tmp/muster-agent
#   RUN /tmp/muster-agent install --coordinator https://muster.example.org && rm /tmp/muster-agent \
#    && muster-agent verify --image
#
# CernVM 5 has cloud-init, which passes contexts to the agent through the installed part handler. It has no amiconfig;
# in an image that does, contexts would be applied twice.
set -eu

if [ $# -ne 1 ] || [ ! -d "$1" ]; then
  printf 'usage: %s ROOTFS\n' "$0" >&2
  exit 64
fi
if [ -e "$1/usr/sbin/amiconfig" ] || [ -e "$1/usr/bin/amiconfig" ]; then
  printf 'note: %s contains amiconfig, which would apply contexts a second time. Remove its package.\n' "$1" >&2
fi
exec "$(dirname -- "$0")/../install-into-tree.sh" "$1"
