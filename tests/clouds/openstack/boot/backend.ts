import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { runTool } from '../../../image/run-tool.ts'
import { startProgram } from '../../../program.ts'
import { ip } from '../../../rig/namespaces.ts'
import { writeFiles } from '../../../trees/debootstrap.ts'
import { until } from '../../../until.ts'
import { addExternalNetwork, addImage } from '../catalog.ts'
import { HYPERVISOR } from '../configuration.ts'
import type { OpenstackRequest } from '../request.ts'
import { type Backend, NEUTRON_OPTIONS } from '../services.ts'
import { guestDisk } from './guest.ts'
import { API_HOST, bootingFiles, publicUrl, SITE_ADDRESS, TUNNEL_ADDRESS } from './settings.ts'

/** The network namespaces. Nothing leads from them to the internet, so public DNS servers cannot be reached either. */
export const NAMESPACES = { cloud: 'cloud', laptop: 'laptop' } as const

const AGENTS = ['linuxbridge', 'l3', 'dhcp', 'metadata'].map((name) => `neutron-${name}-agent`)
const DNS_OPTIONS = ['--keep-in-foreground', '--conf-file=/dev/null', '--no-resolv', '--no-hosts', '--local=/#/']
const FLAVORS = [
  { name: 'm1.tiny', vcpus: 1, ram: 512, disk: 1 },
  { name: 'm1.mini', vcpus: 1, ram: 1024, disk: 10 },
  { name: 'm1.small', vcpus: 1, ram: 2048, disk: 20 },
  { name: 'r1.small', vcpus: 1, ram: 4096, disk: 20 },
  { name: 'm1.large', vcpus: 4, ram: 8192, disk: 80 },
]

/**
 * Prepares a cloud with QEMU guests, routers, security groups, floating addresses, metadata and volumes, and with TLS
 * from a private CA. It changes the network and `/etc/resolv.conf`, so call it only inside `startBeside`.
 */
export async function prepareBooting(root: string): Promise<Backend> {
  writeFiles(root, { ...bootingFiles(), '/etc/resolv.conf': `nameserver ${SITE_ADDRESS}\n` })
  await createNetwork(root)
  const script = join(import.meta.dirname, 'host.sh')
  const host = startProgram('unshare', ['--mount', '--uts', '--ipc', 'bash', script, root, HYPERVISOR, API_HOST])
  await until("the cloud's host", () => {
    if (host.child.exitCode !== null) throw new Error(`host.sh has ended:\n${host.stderr()}`)
    return host.stdout().includes('ready') || undefined
  })
  const records = ['--bind-interfaces', `--listen-address=${SITE_ADDRESS}`, `--host-record=${API_HOST},${SITE_ADDRESS}`]
  return {
    enter: ['nsenter', `--target=${host.pid}`, '--mount', '--uts', '--ipc'],
    publicUrl,
    programs: [
      { name: 'dns', command: ['dnsmasq', ...DNS_OPTIONS, ...records] },
      { name: 'api', command: ['haproxy', '-f', '/etc/haproxy/api.cfg'] },
      ...['virtlogd', 'libvirtd', 'cinder-volume'].map((name) => ({ name, command: [name] })),
    ],
    agents: AGENTS.map((name) => ({ name, command: [name, ...NEUTRON_OPTIONS] })),
    addCatalog,
  }
}

async function createNetwork(root: string): Promise<void> {
  const { cloud, laptop } = NAMESPACES
  await runTool('mount', ['--mkdir', '-t', 'tmpfs', 'netns', '/run/netns'])
  await runTool('mount', ['--bind', join(root, 'etc/resolv.conf'), '/etc/resolv.conf'])
  await runTool('sysctl', ['-qw', 'net.ipv4.ip_forward=1', 'net.bridge.bridge-nf-call-iptables=1'])
  ip([`netns attach ${cloud} ${process.pid}`])
  ip([`netns add ${laptop}`])
  ip([
    `address add ${SITE_ADDRESS}/32 dev lo`,
    `link add wan up type veth peer name eth0 netns ${laptop}`,
    'address add 203.0.113.1/24 dev wan',
    'link add uplink up type veth peer name provider',
    'link set provider up',
    'address add 198.51.100.1/24 dev uplink',
    'link add tunnels up type bridge',
    `address add ${TUNNEL_ADDRESS}/24 dev tunnels`,
  ])
  const route = ['address add 203.0.113.2/24 dev eth0', 'route add default via 203.0.113.1']
  ip(['link set lo up', 'link set eth0 up', ...route], laptop)
}

async function addCatalog(call: OpenstackRequest): Promise<void> {
  for (const flavor of FLAVORS) await call('compute', 'POST', '/flavors', { flavor })
  await addImage(call, 'Debian 13', readFileSync(await guestDisk()))
  await addExternalNetwork(call)
}
