import { spawn } from 'node:child_process'
import { mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { digestOf } from '../../image/recipe.ts'
import { cacheFolder, type EntryName, takeEntry } from '../../machine-cache.ts'
import { type DebianContents, DOCUMENTS } from '../../trees/debootstrap.ts'
import { configurationFiles } from './configuration.ts'

/** A Debian tree with all services installed but never started. */
export const OPENSTACK_PACKAGES: DebianContents = {
  packages: [
    'mariadb-server-core',
    'mariadb-client-core',
    'rabbitmq-server',
    'uwsgi-core',
    'uwsgi-plugin-python3',
    'python3-pymysql',
    'keystone',
    'glance-api',
    'placement-api',
    'neutron-server',
    'nova-api',
    'nova-conductor',
    'nova-scheduler',
    // Has the code of nova-compute; its own package would bring a hypervisor.
    'python3-nova',
    'cinder-api',
    'cinder-scheduler',
    'cinder-volume',
  ],
  leaveOut: [
    ...DOCUMENTS,
    // Compiles each of 200 packages when it is installed; `set-up.sh` compiles what is used.
    '/usr/bin/py3compile',
    // Data for clouds that are not used here.
    '/usr/lib/python3/dist-packages/botocore/data/*',
  ],
}

/** Where finished trees are kept. */
export const OPENSTACK_CACHE = cacheFolder(process.env, 'openstack')
/** Creates the databases. */
export const SET_UP = fileURLToPath(new URL('./set-up.sh', import.meta.url))

/** The packages as Debian installs them. */
export const PACKAGES: EntryName = { kind: 'packages', digest: digestOf(JSON.stringify(OPENSTACK_PACKAGES)) }

/** What it takes to boot and connect machines. */
export const COMPUTE_PACKAGES: readonly string[] = [
  ...['linuxbridge', 'l3', 'dhcp', 'metadata'].map((name) => `neutron-${name}-agent`),
  ...['libvirt-daemon', 'libvirt-daemon-driver-qemu', 'libvirt-clients', 'python3-libvirt'],
  ...['qemu-system-x86', 'qemu-utils', 'genisoimage', 'dnsmasq-base', 'dnsmasq-utils', 'haproxy'],
  ...['iptables', 'ipset', 'conntrack', 'iproute2', 'iputils-arping', 'procps', 'sudo', 'openssl'],
]

/** The optional layer with those packages. */
export const COMPUTE: EntryName = { kind: 'compute', digest: digestOf(PACKAGES.digest, ...COMPUTE_PACKAGES) }

/** The layer on top: configuration and databases. */
export const CONFIGURED: EntryName = {
  kind: 'configured',
  digest: digestOf(PACKAGES.digest, JSON.stringify(configurationFiles()), readFileSync(SET_UP)),
}

/**
 * Returns a Debian tree with a small, configured but unused OpenStack, building any missing layers.
 *
 * @returns the layers, topmost first
 * @throws if they cannot be built; the builder's output has been printed
 */
export async function openstackLayers(canBoot: boolean): Promise<readonly string[]> {
  const ready = takeLayers(canBoot)
  if (ready !== undefined) return ready
  mkdirSync(OPENSTACK_CACHE, { recursive: true })
  const builder = fileURLToPath(new URL('./build-tree.ts', import.meta.url))
  const child = spawn(
    'flock',
    [join(OPENSTACK_CACHE, 'lock'), process.execPath, builder, ...(canBoot ? ['--boot'] : [])],
    {
      stdio: ['ignore', 'inherit', 'inherit'],
    },
  )
  const code = await new Promise<number | null>((resolve, reject) => child.on('error', reject).on('exit', resolve))
  const built = code === 0 ? takeLayers(canBoot) : undefined
  if (built === undefined) throw new Error('the tree with OpenStack could not be built')
  return built
}

function takeLayers(canBoot: boolean): readonly string[] | undefined {
  const found = [CONFIGURED, ...(canBoot ? [COMPUTE] : []), PACKAGES].map((name) => takeEntry(OPENSTACK_CACHE, name))
  return found.every((path) => path !== undefined) ? found.map((path) => join(path, 'tree')) : undefined
}
