import { BUILD_PACKAGES } from '@muster/contexts/plugins/slurm/build-tools.ts'
import { HOST } from '@muster/packaging/architecture.ts'
import { cachedNodePackage } from '@muster/packaging/node-binary.ts'
import { cachedCliPackage } from '@muster/packaging/npm-packages.ts'
import { bootableDisk } from '../../../image/bootable-disk.ts'
import { BATCH_PACKAGES, DEBIAN_ARCH } from '../../../image/recipe.ts'
import { testImage } from '../../../image/test-image.ts'
import { cachedPackages } from '../../../real-work/servers.ts'

/** What the machines install from the site's mirror. */
export const MIRRORED = [...BATCH_PACKAGES, 'nfs-kernel-server', 'quota', 'nftables', 'conntrack']

/** Not in Debian's image. Each machine would spend minutes of emulation on them, and `real-work` covers their installation. */
const BUILD_TOOLS = BUILD_PACKAGES.apt

/** Confines `wg` as Ubuntu does from 25.04 on: it may configure the network, and use no files but its own. */
const WG_PROFILE = `abi <abi/4.0>,
include <tunables/global>
profile wg /usr/bin/wg flags=(attach_disconnected) {
  include <abstractions/base>
  capability net_admin net_bind_service,
  network netlink,
  network inet,
  network inet6,
  /usr/bin/wg mr,
  /etc/wireguard/** rw,
}
`

/** Returns the path of the cloud's only image. */
export function guestDisk(): Promise<string> {
  return bootableDisk({
    release: 'trixie',
    installed: [`linux-image-cloud-${DEBIAN_ARCH}`, ...BUILD_TOOLS],
    files: {
      '/etc/apparmor.d/wg': WG_PROFILE,
      // The remaining files make up for emulation.
      '/etc/cloud/cloud.cfg.d/02_keys.cfg': 'ssh_genkeytypes: [ed25519, ecdsa]\n',
      '/etc/systemd/system.conf.d/slow.conf': '[Manager]\nDefaultTimeoutStartSec=600\nDefaultDeviceTimeoutSec=600\n',
    },
  })
}

/** Caches everything that needs a download, because the cloud's namespace has no internet. */
export async function prefetch(): Promise<void> {
  await guestDisk()
  await testImage('stock', { release: 'trixie', mirrored: MIRRORED })
  await cachedPackages()
  await cachedNodePackage(HOST)
  await cachedCliPackage()
}
