#!/usr/bin/env bash
# Runs once inside the container that start.sh has started.
set -euo pipefail

# Git refuses a checkout that belongs to another user.
chown -R root:root .
chmod 1777 /rigs /tmp /var/tmp
mount -o remount,exec /dev/shm

# On cgroup v2, only a group without processes can pass controllers on. "docker exec" follows PID 1 into its new group.
cd /sys/fs/cgroup
mkdir tests
mapfile -t processes < cgroup.procs
for pid in "${processes[@]}"; do echo "$pid" > tests/cgroup.procs; done
read -ra controllers < cgroup.controllers
echo "${controllers[@]/#/+}" > cgroup.subtree_control

# The kernel has AppArmor, so liblxc would ask for a default profile that nobody has loaded.
mkdir -p /usr/share/lxc/config/common.conf.d
echo 'lxc.apparmor.profile = unconfined' > /usr/share/lxc/config/common.conf.d/10-unconfined.conf

apt-get update
df -h /rigs /dev/shm
