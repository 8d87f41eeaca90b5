import type { DialingStart } from '../membership/dialing/dialing-state.ts'
import type { MemberStatus } from '../membership/failure-detector/detector-state.ts'
import type { SignedDefinition } from '../trust/definition.ts'
import type { Membership, PeerId } from '../trust/membership.ts'
import type { NodeState } from './node-state.ts'
import { membershipOf, ownMembership } from './phase.ts'

/** Names of all clouds of a definition. */
export function cloudsOf(definition: SignedDefinition): readonly string[] {
  return definition.clouds.map((cloud) => cloud.name)
}

/** Demand owners that this node must connect to; see `demandOwnersToDial`. */
export function demandOwnersOf(node: NodeState, definition: SignedDefinition): readonly PeerId[] {
  const statuses = node.member?.statuses() ?? []
  const others = Array.from(statuses, ([peer, status]) => [peer, membershipOf(node, peer), status] as const)
  return demandOwnersToDial(ownMembership(node), definition, others)
}

/**
 * Rendezvous points of this node: the coordinator and the cloud agents. Workers use only the agents of their own cloud,
 * and the demand owners if it has none.
 */
export function rendezvousOf(node: NodeState, definition: SignedDefinition): DialingStart['rendezvous'] {
  const { admission, rendezvous } = node.deps
  const own = ownMembership(node)
  const isNear = (cloud: string) => own?.role !== 'worker' || own.slot.cloud === cloud
  const agents = definition.clouds.filter((cloud) => isNear(cloud.name)).flatMap((cloud) => cloud.agents)
  const issuer =
    admission.kind === 'join' ? [{ peer: own?.issuer ?? admission.issuer, addresses: admission.addresses }] : []
  const merged = new Map<PeerId, Set<string>>([[definition.coordinator, new Set()]])
  // Their addresses come from their records.
  const owners = demandOwnersOf(node, definition).map((peer) => ({ peer, addresses: [] }))
  for (const { peer, addresses } of [...rendezvous, ...issuer, ...agents, ...owners]) {
    merged.set(peer, new Set([...(merged.get(peer) ?? []), ...addresses]))
  }
  return [...merged].map(([peer, addresses]) => ({ peer, addresses: [...addresses] }))
}

/** Maximum number of demand owners that a worker connects to. A cluster has one or two. */
const MAX_DEMAND_OWNERS = 4

/**
 * Demand owners that a worker must connect to, because otherwise its records reach no member. They travel among the
 * subscribers of its cloud's `workers` topic: the agents of that cloud and all demand owners. Agents are rendezvous
 * points anyway, so this matters in clouds without agents.
 *
 * @param own - of this node
 * @param others - with their status, as far as this node knows them
 */
export function demandOwnersToDial(
  own: Pick<Membership, 'role' | 'slot'> | undefined,
  definition: Pick<SignedDefinition, 'clouds'>,
  others: Iterable<readonly [PeerId, Pick<Membership, 'role'> | undefined, MemberStatus]>,
): readonly PeerId[] {
  if (own?.role !== 'worker') return []
  const cloud = definition.clouds.find(({ name }) => name === own.slot.cloud)
  if (cloud === undefined || cloud.agents.length > 0) return []
  const owners: PeerId[] = []
  for (const [peer, membership, status] of others) {
    if (membership?.role === 'demand-owner' && (status === 'alive' || status === 'suspect')) owners.push(peer)
  }
  return owners.toSorted().slice(0, MAX_DEMAND_OWNERS)
}
