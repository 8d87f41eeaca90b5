import { mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { type DebianContents, downloadPackages } from '../trees/debootstrap.ts'
import { runWithMounts } from './run-tool.ts'

/** Installs the downloaded packages in a chroot, where no services can start. */
const INSTALL = `base="$1" draft="$2"
mount -t overlay overlay -o "lowerdir=$base,upperdir=$draft/tree,workdir=$draft/work" "$draft/merged"
mount -t proc proc "$draft/merged/proc"
mount --rbind /dev "$draft/merged/dev"
mount -t tmpfs tmpfs "$draft/merged/tmp"
mount --bind "$draft/packages" "$draft/merged/mnt"
export DEBIAN_FRONTEND=noninteractive LC_ALL=C.UTF-8
# Unlike on AlmaLinux, cloud-init conflicts with firewalld, because their units form a cycle.
sed -i '/^Conflicts: cloud-init/s/, firewalld//' "$draft/merged/var/lib/dpkg/status"
# Pre-dependencies are configured with everything else, below.
chroot "$draft/merged" sh -c 'dpkg --force-unsafe-io --force-depends --unpack /mnt/*.deb'
sed -i '/=network-pre.target/d' "$draft/merged/usr/lib/systemd/system/firewalld.service" 2>/dev/null || true
chroot "$draft/merged" dpkg --force-unsafe-io --configure --pending
rm -rf "$draft/merged/var/log/"*.log "$draft/merged/var/log/apt"`

/**
 * Installs Debian packages in a layer on top of a tree. Their services are enabled, as usual on Debian.
 *
 * @param draft - receives a `tree` folder with the new and changed files
 * @throws {ToolError} if the installation fails
 */
export async function installPackages(
  base: string,
  contents: Pick<DebianContents, 'release' | 'packages'>,
  draft: string,
): Promise<void> {
  for (const folder of ['tree', 'work', 'merged', 'packages']) mkdirSync(join(draft, folder))
  await downloadPackages(contents, base, join(draft, 'packages'))
  await runWithMounts(INSTALL, [base, draft])
  for (const folder of ['work', 'merged', 'packages']) rmSync(join(draft, folder), { recursive: true })
}
