#!/bin/bash
# `enter.sh TREE USER FOLDER COMMAND…`, as the first process of new mount and PID namespaces: makes TREE the root
# directory, and runs the command there. Unlike chroot, pivot_root leaves the user able to create namespaces.
set -eu
tree=$1 user=$2 folder=$3
shift 3
user_path=$PATH
PATH=/usr/sbin:/usr/bin:/sbin:/bin

mount --bind "$tree" "$tree"
cd "$tree"
mount -t proc proc proc
mount --rbind /sys sys
mount --rbind /dev dev
# Docker's default size.
mount -t tmpfs -o size=64m shm dev/shm
pivot_root . mnt
umount --lazy /mnt
cd "$folder"

# This shell stays, to reap orphans.
setpriv --reuid "$user" --regid "$user" --init-groups env PATH="$user_path" "$@"
exit $?
