import { mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { runWithMounts } from './run-tool.ts'

/**
 * Downloads packages with the host's apt sources and the tree's dpkg status, then installs them in a chroot, where no
 * services can start. The host's own package state is not touched.
 */
const INSTALL = `base="$1" draft="$2"; shift 2
mkdir -p "$draft/packages/partial"
download() {
  apt-get install --yes --quiet=2 --no-install-recommends --download-only \\
    -o Dir::State::status="$base/var/lib/dpkg/status" -o Dir::State::extended_states=/dev/null \\
    -o Dir::Cache::archives="$draft/packages" -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache= "$@"
}
download "$@" || { apt-get update --quiet=2; download "$@"; }
mount -t overlay overlay -o "lowerdir=$base,upperdir=$draft/tree,workdir=$draft/work" "$draft/merged"
mount -t proc proc "$draft/merged/proc"
mount --rbind /dev "$draft/merged/dev"
mount -t tmpfs tmpfs "$draft/merged/tmp"
mount --bind "$draft/packages" "$draft/merged/mnt"
export DEBIAN_FRONTEND=noninteractive LC_ALL=C.UTF-8
chroot "$draft/merged" sh -c 'dpkg --force-unsafe-io --install /mnt/*.deb'
rm -rf "$draft/merged/var/log/"*.log "$draft/merged/var/log/apt"`

/**
 * Installs Debian packages in a layer on top of a tree. Their services are enabled, as usual on Debian.
 *
 * @param draft - receives a `tree` folder with the new and changed files
 * @throws {ToolError} if the installation fails
 */
export async function installPackages(base: string, packages: readonly string[], draft: string): Promise<void> {
  for (const folder of ['tree', 'work', 'merged']) mkdirSync(join(draft, folder))
  await runWithMounts(INSTALL, [base, draft, ...packages])
  for (const folder of ['work', 'merged', 'packages']) rmSync(join(draft, folder), { recursive: true })
}
