import type { NetworkAttachment } from '../machines/workstation.ts'
import { inNamespace, ip } from '../rig/namespaces.ts'
import type { Site } from './site.ts'

const NAT = `table inet router {
  chain forward { type filter hook forward priority 0; iifname wan ct state new drop; }
  chain nat { type nat hook postrouting priority 100; oifname wan masquerade; }
}`

/** Connects a home network with a NAT to the site's host. In every one, the machine has the same address. */
export function addHomeNetwork(stack: AsyncDisposableStack, { host }: Site, number = 1): NetworkAttachment {
  const [name, link, address] = [`workstation${number}`, `10.82.${number}`, '192.168.1.10']
  const [router, namespace] = [`${host}-router${number}`, `${host}-${name}`]
  ip([`netns add ${router}`, `netns add ${namespace}`])
  stack.defer(() => ip([`netns del ${router}`, `netns del ${namespace}`]))
  const uplink = `home${number}`
  const configure = (device: string, own: string) => [`address add ${own}/24 dev ${device}`, `link set ${device} up`]
  ip([`link add ${uplink} type veth peer name wan netns ${router}`, ...configure(uplink, `${link}.1`)], host)
  ip([`link add lan type veth peer name eth0 netns ${namespace}`, ...configure('lan', '192.168.1.1')], router)
  ip([...configure('wan', `${link}.2`), `route add default via ${link}.1`], router)
  ip(['link set lo up', ...configure('eth0', address), 'route add default via 192.168.1.1'], namespace)
  inNamespace(router, 'echo 1 >/proc/sys/net/ipv4/ip_forward; nft -f -', NAT)
  return { name, namespace, address }
}
