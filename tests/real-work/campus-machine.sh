#!/bin/sh
# campus-machine.sh FOLDER NAME: the first process of a machine, which shares only the home and the host's programs.
set -e
cd "$1"
hostname "$2"
mkdir -m 1777 "$2-tmp" "$2-var-tmp"
for name in passwd group hosts slurm; do mount --bind "$name" "/etc/$name"; done
for path in /run /etc/munge /var/lib/munge /var/log/munge /var/spool; do mount -t tmpfs -o mode=755 tmpfs "$path"; done
mkdir /run/munge /run/sshd
cp host-key /run/host-key
install -m 600 munge.key /etc/munge
# These may hide the current folder, which mount must then not look up by its path.
mount -c --bind home /home
mount -c --bind "$2-var-tmp" /var/tmp
mount -c --bind "$2-tmp" /tmp
mount -t tmpfs tmpfs /dev/shm
cd /
munged
if [ "$2" = login ]; then
  /usr/sbin/sshd -D -e -f /dev/null -h /run/host-key &
  slurmctld -D &
else
  slurmd -D &
fi
wait
