#!/bin/sh
# machine.sh FOLDER: the first process of a machine with nothing but sshd. When it is killed, so are all the others.
set -e
hostname gpubox
mount --bind "$1/passwd" /etc/passwd
for path in /run /var/tmp; do mount -t tmpfs tmpfs "$path"; done
chmod 755 /run
mkdir /run/sshd
for name in sbatch condor_submit; do
  if program=$(command -v $name); then mount --bind /dev/null "$program"; fi
done
/usr/sbin/sshd -D -e -f "$1/sshd_config" &
wait
