import { join } from 'node:path'
import { type RunningProgram, startProgram } from '../../program.ts'
import { inNamespace, ip } from '../../rig/namespaces.ts'
import type { LxdClouds } from './lxd-clouds.ts'

/** The first three octets of every cloud's private subnet. */
export const PRIVATE_SUBNET = '10.0.0'

/** Name of a cloud's network behind NAT. */
export function privateNetworkOf(cloud: string): string {
  return `${cloud}-nat`
}

/** Returns the network namespace of a cloud's NAT router. @param gateway - the namespace that routes between the clouds */
function routerOf(gateway: string, cloud: string): string {
  return `${gateway}-${cloud}`
}

/** Symmetric NAT: each flow gets a random port, and nothing can connect inward. */
const ROUTER_RULES = `table inet router {
  chain forward { type filter hook forward priority 0; iifname uplink ct state new drop; }
  chain postrouting { type nat hook postrouting priority 100; oifname uplink masquerade fully-random; }
}`

/**
 * Adds a private network to each cloud, behind a NAT router of its own. All use the same subnet and lease its addresses
 * in the same order, so machines in different clouds have equal addresses.
 *
 * @param gateway - the namespace that routes between the clouds
 */
export async function addPrivateNetworks(
  { clouds, folder, lxc }: Pick<LxdClouds, 'clouds' | 'folder' | 'lxc'>,
  gateway: string,
): Promise<AsyncDisposable> {
  await using stack = new AsyncDisposableStack()
  for (const [index, { name }] of clouds.entries()) {
    const [bridge, router, uplink] = [privateNetworkOf(name), routerOf(gateway, name), `10.81.${10 + index}`]
    await lxc(['network', 'create', bridge, 'ipv4.address=none', 'ipv6.address=none'])
    ip([`netns add ${router}`])
    stack.defer(() => ip([`netns del ${router}`]))
    ip(
      [
        `link add lan${index} type veth peer name lan netns ${router}`,
        `link set lan${index} master ${bridge} up`,
        `link add uplink${index} type veth peer name uplink netns ${router}`,
        `address add ${uplink}.1/24 dev uplink${index}`,
        `link set uplink${index} up`,
      ],
      gateway,
    )
    const addresses = [`address add ${PRIVATE_SUBNET}.1/24 dev lan`, `address add ${uplink}.2/24 dev uplink`]
    const links = ['lo', 'lan', 'uplink'].map((link) => `link set ${link} up`)
    ip([...addresses, ...links, `route add default via ${uplink}.1`], router)
    inNamespace(router, 'echo 1 > /proc/sys/net/ipv4/ip_forward; nft -f -', ROUTER_RULES)
    stack.adopt(startDhcp(router, join(folder, `${bridge}.leases`)), async (server) => void (await server.stop()))
  }
  return stack.move()
}

function startDhcp(router: string, leases: string): RunningProgram {
  // Unlike --keep-in-foreground, --no-daemon keeps the user, and with it the signal that ends it with this process.
  const dnsmasq = ['dnsmasq', '--no-daemon', '--conf-file=/dev/null', '--no-resolv', '--no-hosts', '--no-ping']
  const dhcp = [`--dhcp-range=${PRIVATE_SUBNET}.2,${PRIVATE_SUBNET}.254,12h`, '--dhcp-sequential-ip']
  return startProgram('ip', [
    'netns',
    'exec',
    router,
    ...dnsmasq,
    ...dhcp,
    '--interface=lan',
    `--dhcp-leasefile=${leases}`,
  ])
}
