#!/bin/sh
# Runs inside the image that "muster-agent bake" works on. /tmp is a RAM disk with the agent, and the arguments are the
# options of "muster-agent install".
set -eu
agent=/tmp/muster-agent
refuse() {
  echo "refused $1: $2" >&2
  exit 1
}

[ -x /usr/lib/systemd/systemd ] || [ -x /lib/systemd/systemd ] || refuse unsupported-image 'it does not use systemd'
problem=$($agent --version 2>&1) || refuse unsupported-image "the agent cannot run in it ($(echo "$problem" | head -n 1))"

# An update needs space for a second copy of the agent.
needed=$(($(stat -c %s $agent) * 2 / 1000000))
free=$(($(stat -f -c '%a * %S' /usr/lib) / 1000000))
[ "$free" -ge "$needed" ] || refuse image-too-small "it has $free MB free, and the agent needs $needed MB"

# Machines must not share what an earlier boot left behind.
rm -rf /var/lib/cloud/instance /var/lib/cloud/instances /var/lib/cloud/data /var/lib/systemd/random-seed /etc/ssh/ssh_host_*
[ -L /var/lib/dbus/machine-id ] || rm -f /var/lib/dbus/machine-id
# Enterprise Linux calls its unit sshd.service, and generates missing keys itself.
if [ -e /lib/systemd/system/ssh.service ]; then
  install -D -m 644 /tmp/ssh-host-keys.conf /etc/systemd/system/ssh.service.d/host-keys.conf
fi

# The installer keeps existing settings, such as the coordinator of an image that was baked before.
[ "$1" != --coordinator ] || [ ! -e /etc/muster/agent.conf ] || sed -i '/^[[:blank:]]*coordinator[[:blank:]]*=/d' /etc/muster/agent.conf

# Under another path, the installer treats the system as an image, and takes SELinux labels from its policy files.
mkdir /tmp/image
mount --rbind / /tmp/image
$agent install --root /tmp/image --reset "$@" >/dev/null
$agent verify --root /tmp/image --image >&2
umount -l /tmp/image
