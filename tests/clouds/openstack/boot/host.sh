#!/bin/bash
# Makes a tree the root of the current mount namespace, prints "ready", and stays to keep the namespace open.
# A chroot is not enough for "ip netns", and Neutron needs a sysfs that shows the devices of its own network.
#
#   unshare --mount --uts --ipc host.sh TREE HOSTNAME API_HOST
set -eu
cd "$1"
hostname "$2"
mount -t sysfs sysfs sys
mount -t tmpfs -o mode=755 run run
mount -t tmpfs -o mode=755 dev dev
mkdir -p dev/{net,pts,shm} run/{mysqld,lock,netns,libvirt} srv/volumes var/lib/nova/instances old
cp -a /dev/{null,zero,full,random,urandom,tty,fd,stdin,stdout,stderr} dev
cp -a /dev/net/tun dev/net
mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
ln -s pts/ptmx dev/ptmx
# The disks are sparse, but the schedulers count their whole size.
for disks in srv/volumes var/lib/nova/instances; do mount -t tmpfs -o size=500G disks "$disks"; done
pivot_root . old
umount --lazy /old
hash -r

getent passwd libvirt-qemu >/dev/null || useradd --system --user-group libvirt-qemu

# Cinder and Nova mount their "NFS share" through this.
cat >/sbin/mount.nfs <<'END'
#!/bin/sh
[ $# -ge 2 ] && exec mount --bind "${1#*:}" "$2"
END
chmod 755 /sbin/mount.nfs

certify() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30 "$@"; }
cd /srv
certify -subj '/CN=Test cloud CA' -keyout ca.key -out ca.pem
certify -subj "/CN=$3" -addext "subjectAltName=DNS:$3" -addext basicConstraints=CA:false \
  -CA ca.pem -CAkey ca.key -keyout api.pem.key -out api.pem

echo ready
exec sleep infinity
