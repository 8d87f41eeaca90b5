#!/bin/sh
# make-disk.sh TREE FOLDER: configures a tree from make-tree.sh, and writes FOLDER/disk.raw, which boots with BIOS and
# UEFI. Both paths must be absolute. It uses no loop device, so it also works in a container.
set -eu
umask 022
here=$(cd "$(dirname "$0")" && pwd)
tree=$1
out=$2
in_tree() { unshare --mount --pid --fork --root="$tree" --mount-proc env -i PATH=/usr/sbin:/usr/bin "$@"; }

cd "$tree"
tar -C "$here/root" --owner=0 --group=0 --mode=u=rwX,go=rX -c . | tar -x
install -D -m 644 "$here/../files/ssh-host-keys.conf" etc/systemd/system/ssh.service.d/host-keys.conf
ln -sf ../run/systemd/resolve/stub-resolv.conf etc/resolv.conf
sed -i 's/^#PasswordAuthentication yes/PasswordAuthentication no/' etc/ssh/sshd_config
# This generator opens sshd to the hypervisor's host, or else prints an error on the console.
mkdir -p etc/systemd/system-generators
ln -s /dev/null etc/systemd/system-generators/systemd-ssh-generator
in_tree systemctl --quiet enable systemd-networkd.service unique-hostname.service
kernel=$(ls usr/lib/modules)
in_tree mkinitramfs -o "/boot/initrd.img-$kernel" "$kernel"

# The first kernel update replaces this menu with update-grub's, which has the same options.
uuid=$(cat /proc/sys/kernel/random/uuid)
# shellcheck source=/dev/null
. etc/default/grub.d/appliance.cfg
mkdir -p boot/efi boot/grub
cat >boot/grub/grub.cfg <<END
insmod all_video
linux /boot/vmlinuz-$kernel root=UUID=$uuid ro $GRUB_CMDLINE_LINUX
initrd /boot/initrd.img-$kernel
boot
END
cat >etc/fstab <<END
UUID=$uuid / ext4 discard,errors=remount-ro,x-systemd.growfs 0 1
LABEL=MUSTER-EFI /boot/efi vfat umask=0077,nofail 0 0
END
# Makes grub-cloud reinstall both boot loaders when they are updated.
touch etc/grub.d/enable_cloud

# BIOS: sector 0 loads sector 2048, which loads the rest from 2049. grub-install would set both numbers from a device.
cp -r usr/lib/grub/i386-pc boot/grub/
in_tree grub-mkimage -O i386-pc -p '(,gpt3)/boot/grub' biosdisk part_gpt ext2 >"$out/core.img"
head -c 440 usr/lib/grub/i386-pc/boot.img >"$out/boot.img"
printf '\000\010' | dd of="$out/boot.img" bs=1 seek=92 conv=notrunc status=none
printf '\001\010' | dd of="$out/core.img" bs=1 seek=500 conv=notrunc status=none

# UEFI: Debian's signed loaders, for Secure Boot.
mkdir -p "$out/EFI/BOOT" "$out/EFI/debian" "$out/empty"
cp usr/lib/shim/shimx64.efi.signed "$out/EFI/BOOT/BOOTX64.EFI"
cp usr/lib/grub/x86_64-efi-signed/grubx64.efi.signed "$out/EFI/BOOT/grubx64.efi"
printf '%s\n' "search.fs_uuid $uuid root" "set prefix=(\$root)/boot/grub" "configfile \$prefix/grub.cfg" \
  >"$out/EFI/debian/grub.cfg"

# The caches are current, so the first boot does not rebuild them.
in_tree /usr/lib/systemd/systemd-update-done
cd "$out"
mkfs.ext4 -q -U "$uuid" -L root -d "$tree" root.ext4 2G
genimage --loglevel 0 --config "$here/genimage.cfg" --rootpath empty --inputpath . --outputpath . --tmppath tmp
rm -r root.ext4 efi.vfat core.img boot.img EFI empty tmp
