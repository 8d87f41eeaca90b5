import { type Static, Type } from 'typebox'
import { chooseNetwork, type Problem } from '../../settings/existing-network.ts'
import type { PublicAddress } from './port-forwarding.ts'
import { type Session, unlessDenied } from './session.ts'

const flag = Type.Optional(Type.Boolean())
const Network = Type.Object({
  id: Type.String(),
  name: Type.String(),
  /** `Isolated`, `Shared` or `L2`. */
  type: Type.Optional(Type.String()),
  vpcid: Type.Optional(Type.String()),
  service: Type.Optional(Type.Array(Type.Object({ name: Type.String() }))),
  /** Whether outbound traffic is allowed without a rule. */
  egressdefaultpolicy: flag,
  /** Whether the source NAT address can also forward ports. */
  networkofferingconservemode: flag,
})
type Network = Static<typeof Network>
const Address = Type.Object({ id: Type.String(), ipaddress: Type.String(), issourcenat: flag, isstaticnat: flag })
const NETWORKS = { command: 'listNetworks', key: 'network', row: Network }
const ADDRESSES = { command: 'listPublicIpAddresses', key: 'publicipaddress', row: Address }
const EGRESS_RULES = {
  command: 'listEgressFirewallRules',
  key: 'firewallrule',
  row: Type.Object({ id: Type.String() }),
}

/** How machines are reached: through ports of the network's router, or at their own addresses with or without a filter. */
export type Access = 'forwarding' | 'security-groups' | 'open'

/** The network of a gateway and its clusters. */
export interface NetworkSurvey {
  /** Undefined if `problems` says why none can be chosen. */
  readonly network?: { readonly id: string; readonly name: string; readonly access: Access }
  /** The addresses that can forward ports, best first. */
  readonly addresses: readonly PublicAddress[]
  readonly problems: readonly Problem[]
}

/** Chooses a network of the zone, and checks that a gateway can work in it. @param requested - a name or an ID */
export async function surveyNetwork(
  session: Session,
  zoneid: string,
  requested: string | undefined,
): Promise<NetworkSurvey> {
  // Without the UserData service, a machine would never get its keys.
  const usable = (await session.list(NETWORKS, { zoneid })).filter(
    (one) => one.type !== 'L2' && hasService(one, 'UserData'),
  )
  const { network: chosen, problems } = chooseNetwork(usable, 'networks', requested)
  if (chosen === undefined) return { addresses: [], problems }
  const { id, name } = chosen
  if (chosen.vpcid !== undefined) {
    const hint = 'Choose an isolated or a shared network with --set networks=NAME.'
    return { addresses: [], problems: [{ message: `${name} is a VPC tier, which "muster up" does not support`, hint }] }
  }
  if (chosen.type === 'Isolated' && hasService(chosen, 'PortForwarding'))
    return { network: { id, name, access: 'forwarding' }, ...(await surveyRouter(session, chosen)) }
  const access = hasService(chosen, 'SecurityGroup') ? 'security-groups' : 'open'
  return { network: { id, name, access }, addresses: [], problems }
}

async function surveyRouter(session: Session, network: Network): Promise<NetworkSurvey> {
  const { id, name, egressdefaultpolicy, networkofferingconservemode: canShare = true } = network
  const addresses = (await session.list(ADDRESSES, { associatednetworkid: id }))
    .filter(({ isstaticnat, issourcenat }) => !isstaticnat && (canShare || !issourcenat))
    .toSorted((left, right) => Number(right.issourcenat === true) - Number(left.issourcenat === true))
  const problems: Problem[] = []
  if (!canShare && addresses.length === 0) {
    problems.push({
      message: `The network ${name} has no public IP address that can forward ports`,
      hint: `Acquire one in the CloudStack UI, or run: cmk associate ipaddress networkid=${id}`,
    })
  }
  if (
    egressdefaultpolicy === false &&
    (await unlessDenied(session.list(EGRESS_RULES, { networkid: id })))?.length === 0
  ) {
    problems.push({
      message: `The network ${name} blocks outbound traffic, so machines could not install software`,
      hint: `Add an egress rule in the CloudStack UI, or run: cmk create egressfirewallrule networkid=${id} protocol=all`,
    })
  }
  return { addresses, problems }
}

function hasService({ service = [] }: Network, name: string): boolean {
  return service.some((one) => one.name === name)
}
