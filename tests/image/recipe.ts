import { createHash } from 'node:crypto'
import { arch } from 'node:os'
import { type DebianContents, DOCUMENTS } from '../trees/debootstrap.ts'

/** `stock` is a plain Debian cloud image. `baked` also has the agent installed. */
export type Variant = 'stock' | 'baked'

/** Both variants, for messages. */
export const VARIANTS: readonly Variant[] = ['stock', 'baked']

/** Debian 12 and 13. */
export const RELEASES = ['bookworm', 'trixie'] as const

/** A Debian release for which there is an image. */
export type Release = (typeof RELEASES)[number]

/** The address of the package mirror in the images' apt sources, from a range for documentation (RFC 5737). */
export const MIRROR_ADDRESS = '192.0.2.80'

/** Where the images keep the mirror's public key. */
export const MIRROR_KEY = '/usr/share/keyrings/mirror.asc'

/** Optional Debian packages for a Slurm cluster and its caches. */
export const BATCH_PACKAGES: readonly string[] = [
  ...['slurmctld', 'slurmd', 'slurm-client', 'munge', 'squid'],
  ...['slurmdbd', 'mariadb-server-core', 'mariadb-client-core', 'libpmix2'],
  ...['wireguard-tools', 'wireguard-go', 'rsync', 'sudo'],
]

/** The contents common to both variants. */
export interface ImageRecipe extends DebianContents {
  /** Additional small files, by absolute path. */
  readonly files: Readonly<Record<string, string>>
  /** Units to enable in addition to Debian's defaults. */
  readonly enabled: readonly string[]
}

/** Debian's architecture name, as used in kernel package names. */
export const DEBIAN_ARCH = arch() === 'arm64' ? 'arm64' : 'amd64'

const PACKAGES: Readonly<Record<Release, readonly string[]>> = {
  // Minimal, so that some tests show that Muster installs what it needs.
  bookworm: [
    ...['systemd-sysv', 'udev', 'dbus', 'cloud-init', 'openssh-server', `linux-image-cloud-${DEBIAN_ARCH}`],
    ...['iproute2', 'netbase', 'curl', 'ca-certificates', 'procps'],
  ],
  // Those of Debian's "generic" image, by their classes in config_space/13/package_config of debian-cloud-images. The
  // kernel, the boot loader and the initrd's hook are left to the tests that boot a disk.
  trixie: [
    // SYSTEM_BOOT
    ...['apparmor', 'apt-utils', 'e2fsprogs', 'init', 'iptables', 'iputils-ping', 'less', 'libnss-myhostname'],
    ...['libnss-resolve', 'libpam-systemd', 'linux-sysctl-defaults', 'nano', 'netbase', 'netplan.io', 'polkitd'],
    ...['sudo', 'systemd-resolved', 'systemd-timesyncd', 'unattended-upgrades', 'vim-tiny', 'whiptail', 'zstd'],
    // CLOUD and GENERIC
    ...['cloud-guest-utils', 'cloud-init', 'openssh-server', 'ssh-import-id'],
    // EXTRAS
    ...['apt-listchanges', 'bash-completion', 'bind9-host', 'ca-certificates', 'curl', 'ethtool', 'man-db'],
    ...['manpages', 'pciutils', 'psmisc', 'reportbug', 'screen', 'socat', 'tcpdump', 'traceroute', 'uuid-runtime'],
    ...['vim', 'xz-utils'],
  ],
}

/**
 * A cloud image that boots in systemd-nspawn and, with a kernel, under QEMU. It uses systemd-networkd with DHCP on every
 * interface, unless a lower-numbered file or cloud-init's configuration overrides that.
 */
export function imageRecipe(release: Release): ImageRecipe {
  return {
    release,
    packages: PACKAGES[release],
    leaveOut: DOCUMENTS,
    files: {
      '/etc/systemd/network/90-dhcp.network': '[Match]\nName=en* eth*\n\n[Network]\nDHCP=yes\n',
      // Empty, as in cloud images: each machine generates its own ID on first boot, without first-boot prompts.
      '/etc/machine-id': '',
      '/etc/apt/sources.list.d/debian.sources': [
        'Types: deb',
        `URIs: http://${MIRROR_ADDRESS}/${release}`,
        `Suites: ${release}`,
        'Components: main',
        `Signed-By: ${MIRROR_KEY}\n`,
      ].join('\n'),
      // As in Debian's cloud images, cloud-init leaves these sources alone.
      '/etc/cloud/cloud.cfg.d/01_mirror.cfg': 'apt:\n  preserve_sources_list: true\n',
    },
    enabled: ['systemd-networkd.service', 'systemd-networkd-wait-online.service'],
  }
}

/** Increment this when a change to the builder affects its output. */
const LAYOUT = 1

/** Cache key of the base tree for a recipe on this architecture. */
export function baseDigest(recipe: ImageRecipe): string {
  return digestOf(JSON.stringify([LAYOUT, arch(), recipe]))
}

/** Returns a short hash of strings and bytes. */
export function digestOf(...parts: readonly (string | Uint8Array)[]): string {
  const hash = createHash('sha256')
  for (const part of parts) hash.update(part).update('\0')
  return hash.digest('hex').slice(0, 16)
}
