import { type Static, Type } from 'typebox'
import { CloudError } from '../../../cloud/cloud-error.ts'
import { gatewayOfTag } from '../../../cloud/gateway-names.ts'
import {
  GATEWAY_PORTS,
  type GatewayPorts,
  type InfrastructureResource,
  type InfrastructureSpec,
  type PlannedResource,
} from '../../../cloud/infrastructure.ts'
import { chooseFirstPort, formatPorts, portsFrom } from '../../../cloud/port-blocks.ts'
import { tagsOf } from '../decode.ts'
import type { PublicAddress } from '../network.ts'
import { type Session, unlessDenied } from '../session.ts'

/*
 * In an isolated network, a gateway gets a block of ports on a public address that the network has already. CloudStack
 * cannot tag an address or a rule as it creates it, so a crash could leak one. A forwarding rule, however, names its
 * machine, and its firewall rule is created and deleted with it.
 */

export const FORWARDING_RULE = 'port forwarding rule'

const Port = Type.String({ pattern: '^\\d{1,5}$' })
const Rule = Type.Object({
  id: Type.String(),
  ipaddressid: Type.String(),
  ipaddress: Type.String(),
  protocol: Type.String(),
  publicport: Port,
  publicendport: Port,
  privateport: Port,
  virtualmachineid: Type.Optional(Type.String()),
  virtualmachinename: Type.Optional(Type.String()),
  virtualmachinedisplayname: Type.Optional(Type.String()),
})
type Rule = Static<typeof Rule>
const RULES = { command: 'listPortForwardingRules', key: 'portforwardingrule', row: Rule }

/** The line of the plan. @param addresses - empty if the network gets its address with its first machine */
export async function planForwarding(
  session: Session,
  { gateway, isOpen }: InfrastructureSpec,
  addresses: readonly PublicAddress[],
): Promise<PlannedResource> {
  const { own, address, ports } = layOut((await unlessDenied(session.list(RULES))) ?? [], gateway, addresses)
  return {
    kind: `${FORWARDING_RULE}s`,
    name: address?.ipaddress ?? "the network's public IP",
    action: own.length === 0 ? 'create' : 'keep',
    detail: `${formatPorts(ports, isOpen)} to the gateway, from anywhere`,
  }
}

/** Forwards the gateway's ports to its instance, in place of any predecessor. */
export async function forwardPorts(
  session: Session,
  { gateway, isOpen }: InfrastructureSpec,
  instance: string,
  addresses: readonly PublicAddress[],
): Promise<{ readonly public: string; readonly ports: GatewayPorts }> {
  const { own, address, ports } = layOut(await session.list(RULES), gateway, addresses)
  if (address === undefined) throw new CloudError('unavailable', 'The network has no public IP address yet')
  const { ssh, coordinator, forwarded } = ports
  const rules = [
    { protocol: 'tcp', first: ssh, last: ssh, target: GATEWAY_PORTS.ssh },
    { protocol: 'tcp', first: coordinator, last: forwarded.last, target: coordinator },
    { protocol: 'udp', first: forwarded.first, last: forwarded.last, target: forwarded.first },
  ]
  const desired = rules.filter(({ first }) => isOpen || first === ssh)
  const isMetBy = (rule: Rule, { protocol, first, last }: (typeof rules)[number]) =>
    rule.virtualmachineid === instance &&
    rule.protocol === protocol &&
    Number(rule.publicport) === first &&
    Number(rule.publicendport) === last
  // A destroyed machine keeps its rules until it is expunged, and the ranges of Muster 0.4.0 overlap with these.
  for (const rule of own) if (!desired.some((one) => isMetBy(rule, one))) await deleteForwardingRule(session, rule.id)
  for (const { protocol, first, last, target } of desired.filter((one) => !own.some((rule) => isMetBy(rule, one)))) {
    await session.run('createPortForwardingRule', {
      ipaddressid: address.id,
      virtualmachineid: instance,
      protocol,
      publicport: String(first),
      publicendport: String(last),
      privateport: String(target),
      privateendport: String(target + last - first),
      openfirewall: 'true',
    })
  }
  return { public: address.ipaddress, ports }
}

/** Lists the rules that lead to any gateway. */
export async function listForwardingRules(session: Session): Promise<readonly InfrastructureResource[]> {
  return ((await unlessDenied(session.list(RULES))) ?? []).flatMap((rule) => {
    const gateway = gatewayOf(rule)
    const name = `${rule.ipaddress}:${rule.publicport}/${rule.protocol}`
    return gateway === undefined ? [] : { kind: FORWARDING_RULE, id: rule.id, name, gateway }
  })
}

/** Deletes a rule and its firewall rule, unless it is gone. */
export async function deleteForwardingRule(session: Session, id: string): Promise<void> {
  const exists = async () => (await session.list(RULES)).some((rule) => rule.id === id)
  if (!(await exists())) return
  await session.run('deletePortForwardingRule', { id }).catch(async (error: unknown) => {
    // The job of an interrupted attempt may have been faster.
    if (await exists()) throw error
  })
}

/** Keeps the address and the ports that a gateway has, or else chooses free ones. */
function layOut(rules: readonly Rule[], gateway: string, addresses: readonly PublicAddress[]) {
  const isOwn = (rule: Rule) => gatewayOf(rule) === gateway
  const address =
    addresses.find(({ id }) => rules.some((rule) => isOwn(rule) && rule.ipaddressid === id)) ?? addresses[0]
  const onAddress = rules.filter(({ ipaddressid }) => ipaddressid === address?.id)
  const own = onAddress.filter(isOwn)
  const ssh = own.find(({ privateport }) => Number(privateport) === GATEWAY_PORTS.ssh)
  const taken = onAddress.filter((rule) => !isOwn(rule)).flatMap(publicPortsOf)
  const first = ssh === undefined ? chooseFirstPort(gateway, taken) : Number(ssh.publicport)
  if (first !== undefined) return { own, address, ports: portsFrom(first) }
  throw new CloudError('capacity', `${address?.ipaddress} has no free block of ports for the gateway`, {
    hint: 'Delete port forwarding rules for the ports 20000-29999, or choose another network.',
  })
}

function publicPortsOf({ publicport, publicendport }: Rule): readonly number[] {
  const first = Number(publicport)
  return Array.from({ length: Number(publicendport) - first + 1 }, (_, index) => first + index)
}

function gatewayOf({ virtualmachinename: name = '', virtualmachinedisplayname: displayname = '' }: Rule) {
  const found = gatewayOfTag(tagsOf({ name, displayname })?.agent ?? '')
  return found?.isOwn === true ? found.gateway : undefined
}
