import type { Credentials } from '../joining/joining.ts'
import { createMember } from '../membership/member.ts'
import { MeshError } from '../mesh-error.ts'
import { signRecord } from '../records/record-codec.ts'
import { newerDefinition, type SignedDefinition, verifyDefinition, verifySuccessor } from '../trust/definition.ts'
import type { Slot } from '../trust/membership.ts'
import { createRoster, type MemberRoster, slotKey } from '../trust/roster.ts'
import { dispatch } from './dispatch.ts'
import { acceptDefinition, acceptRevocations, subscribeAll } from './documents.ts'
import { countRefusal } from './monitor.ts'
import { type NodeState, timesOf } from './node-state.ts'
import { isMember, membershipOf, ownMembership } from './phase.ts'
import { cloudsOf, rendezvousOf } from './rendezvous.ts'

/** Creates the roster of a node that the definition names, from the newer of the given and the stored definition. */
export async function openNamedRoster(node: NodeState, token: string): Promise<void> {
  const { trust, storage, identity } = node.deps
  const given = verifyDefinition(token, trust)
  const kept = storage.documents()
  node.roster = await rosterFrom(node, newest(given, kept.definition), kept.revocations)
  await storage.saveDocuments({ definition: node.roster.definition().token })
  if (membershipOf(node, identity.peer) === undefined) {
    node.deps.log.error({ cluster: trust.cluster }, "the definition does not list this node's key")
  }
}

/** Applies credentials from joining: creates the roster, or updates it. */
export async function applyCredentials(node: NodeState, credentials: Credentials): Promise<void> {
  const { definition, revocations, certificate } = credentials
  const lists = [...revocations.values()].map((list) => list.token)
  if (node.roster === undefined) node.roster = await rosterFrom(node, definition, lists)
  else await acceptNewer(node, definition, lists)
  await countingRefusals(node, () => node.roster?.admit(certificate, node.deps.clock.now()))
}

/**
 * Creates the member once this node is admitted, and again when its slot has changed.
 *
 * @param bootId - above that of every earlier start
 */
export function startMember(node: NodeState, bootId: number): void {
  const { deps, roster } = node
  const membership = ownMembership(node)
  if (roster === undefined || membership === undefined) return
  const definition = roster.definition()
  node.member = createMember(
    {
      membership,
      bootId,
      clouds: cloudsOf(definition),
      membershipOf: (peer) => membershipOf(node, peer),
      dialing: { remembered: deps.storage.remembered(), rendezvous: rendezvousOf(node, definition) },
      sign: (record) => signRecord(record, deps.trust.cluster, deps.identity),
      random: deps.random,
    },
    timesOf(node),
  )
  node.startedAs = membership
  subscribeAll(node)
  for (const peer of node.connections.keys()) dispatch(node, { type: 'connected', peer })
  for (const [peer, { isRelayed }] of node.connections) {
    if (isRelayed) dispatch(node, { type: 'routed', peer, isRelayed })
  }
  node.monitor.trace('joined', `${membership.slot.service} in cloud ${membership.slot.cloud}`)
  node.monitor.changed()
}

/** This node is a member, but has not started with its current role and slot. */
export function isStartDue(node: NodeState): boolean {
  const { startedAs } = node
  const own = ownMembership(node)
  if (own === undefined || !isMember(node)) return false
  return startedAs === undefined || startedAs.role !== own.role || !isSameSlot(startedAs.slot, own.slot)
}

function isSameSlot(left: Slot, right: Slot): boolean {
  return slotKey(left) === slotKey(right) && left.generation === right.generation
}

async function rosterFrom(node: NodeState, start: SignedDefinition, lists: readonly string[]): Promise<MemberRoster> {
  const roster = createRoster(start)
  for (const list of lists) await countingRefusals(node, () => roster.acceptRevocations(list))
  return roster
}

async function acceptNewer(node: NodeState, definition: SignedDefinition, lists: readonly string[]): Promise<void> {
  await countingRefusals(node, () => acceptDefinition(node, definition.token, true))
  for (const list of lists) {
    const known = [...(node.roster?.revocations().values() ?? [])].some(({ token }) => token === list)
    if (!known) await countingRefusals(node, () => acceptRevocations(node, list))
  }
}

function newest(given: SignedDefinition, kept: string | undefined): SignedDefinition {
  if (kept === undefined) return given
  try {
    return newerDefinition(given, verifySuccessor(given, kept))
  } catch (error) {
    if (error instanceof MeshError) return given
    throw error
  }
}

/** Counts a refused document and continues. */
async function countingRefusals(node: NodeState, take: () => Promise<unknown> | undefined): Promise<void> {
  try {
    await take()
  } catch (error) {
    countRefusal(node.monitor, error, node.deps.identity.peer)
  }
}
