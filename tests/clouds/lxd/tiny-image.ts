import { mkdtempSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { runTool } from '../../image/run-tool.ts'
import type { LxdClouds } from './lxd-clouds.ts'

const BUILD = String.raw`cd "$1"
mkdir -p rootfs/bin rootfs/sbin rootfs/dev rootfs/proc rootfs/sys rootfs/etc rootfs/root rootfs/tmp
for program in busybox curl; do
  path=$(command -v $program)
  cp -L "$path" rootfs/bin
  for library in $(ldd "$path" | grep -o '/[^ ]*\.so[^ ]*'); do cp -L --parents "$library" rootfs; done
done
for name in $(busybox --list | grep -vx busybox); do ln -s busybox "rootfs/bin/$name"; done
ln -s ../bin/busybox rootfs/sbin/init
printf '%s\n' '::sysinit:/bin/echo booted' '::sysinit:/bin/ip link set eth0 up' '::respawn:/bin/udhcpc -f -s /etc/lease' >rootfs/etc/inittab
printf '%s\n' '#!/bin/sh' '[ "$1" != bound ] || ip address add "$ip/$mask" dev "$interface"' >rootfs/etc/lease
chmod +x rootfs/etc/lease
tar -cf image.tar metadata.yaml rootfs`

/**
 * Adds an image of BusyBox and curl, whose containers get an address and then idle. Unpacking and booting Debian would
 * cost seconds of CPU time for each machine.
 *
 * @returns its fingerprint
 */
export async function addTinyImage({ folder, addImage }: LxdClouds): Promise<string> {
  const build = mkdtempSync(join(folder, 'build-'))
  const metadata = { architecture: process.arch === 'arm64' ? 'arm64' : 'amd64', creation_date: 1_700_000_000 }
  writeFileSync(join(build, 'metadata.yaml'), JSON.stringify(metadata))
  await runTool('sh', ['-ec', BUILD, 'sh', build])
  return await addImage(join(build, 'image.tar'), 'tiny')
}
