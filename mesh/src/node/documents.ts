import { type Announcement, MAX_OWN_RECORDS, type SyncDocument } from '../records/sync-messages.ts'
import { topicName } from '../records/topics.ts'
import type { PeerId } from '../trust/membership.ts'
import { refusal } from '../trust/refusals.ts'
import type { MemberRoster } from '../trust/roster.ts'
import { dispatch } from './dispatch.ts'
import type { NodeState } from './node-state.ts'
import { ownMembership } from './phase.ts'
import { removeExpelled } from './remove-expelled.ts'
import { cloudsOf, rendezvousOf } from './rendezvous.ts'

/**
 * Accepts a newer definition, stores it and passes it on.
 *
 * @param isVouched - as for `verifySuccessor`
 * @throws {MeshError} as `MemberRoster.acceptDefinition`
 * @throws {StorageError} it could not be stored; it is in force until the process ends
 */
export async function acceptDefinition(node: NodeState, token: string, isVouched: boolean): Promise<void> {
  const roster = rosterOf(node)
  const before = roster.definition()
  const definition = roster.acceptDefinition(token, isVouched)
  if (definition.serial === before.serial) return
  node.monitor.trace('definition', `version ${definition.version}`)
  node.joining?.acceptDefinition(definition)
  dispatch(node, { type: 'redefined', clouds: cloudsOf(definition), rendezvous: rendezvousOf(node, definition) })
  subscribeAll(node)
  onDocumentsChanged(node)
  await node.deps.storage.saveDocuments({ definition: token })
}

/**
 * Accepts a newer revocation list, stores it, disconnects the revoked peers and passes it on. A known list changes
 * nothing.
 *
 * @throws {MeshError} as `MemberRoster.acceptRevocations`
 * @throws {StorageError} it could not be stored; it is in force until the process ends
 */
export async function acceptRevocations(node: NodeState, token: string): Promise<void> {
  const roster = rosterOf(node)
  if ([...roster.revocations().values()].some((list) => list.token === token)) return
  await roster.acceptRevocations(token)
  const lists = [...roster.revocations().values()]
  node.monitor.trace('revocations', `${lists.reduce((sum, list) => sum + list.peers.size, 0)} peers`)
  onDocumentsChanged(node)
  await node.deps.storage.saveDocuments({ revocations: lists.map((list) => list.token) })
}

/** Subscribes to the topics of this node's role. */
export function subscribeAll(node: NodeState): void {
  const { cluster } = node.deps.trust
  for (const topic of node.member?.topics ?? []) node.link?.transport.subscribe(topicName(cluster, topic))
}

/**
 * Builds an announcement: this node's document versions, plus its certificate and records if the peer lacks them.
 *
 * @param isWhole - include all of this node's records, even if already delivered
 */
export function announcementFor(node: NodeState, peer: PeerId, isWhole: boolean): Announcement {
  const roster = rosterOf(node)
  const certificate = roster.certificateOf(node.deps.identity.peer)
  const revocations = [...roster.revocations().values()].map(({ issuer, version }) => ({ issuer, version }))
  const received = node.connections.get(peer)?.received
  // Only workers publish on a topic that not all members follow.
  const isHidden = ownMembership(node)?.role === 'worker' && received === undefined
  const records = isWhole || isHidden ? (node.member?.store.ofOwner(node.deps.identity.peer) ?? []) : []
  const hasCertificate = certificate === undefined || received?.certificate === certificate
  return {
    definitionSerial: roster.definition().serial,
    revocations,
    records: records.map(({ bytes }) => bytes).slice(0, MAX_OWN_RECORDS),
    ...(hasCertificate ? {} : { certificate }),
  }
}

/** The peer has received the certificate in the last `announcement`. */
export function recordDelivery(node: NodeState, peer: PeerId): void {
  const connection = node.connections.get(peer)
  if (connection === undefined) return
  connection.received = { certificate: node.roster?.certificateOf(node.deps.identity.peer) }
}

/**
 * The peer has handled the definition with this serial. A member does not report a refusal, so a cloud agent requests
 * one more announcement, which shows the serial that the peer has now.
 */
export function recordDefinitionDelivery(node: NodeState, peer: PeerId, serial: number): void {
  const connection = node.connections.get(peer)
  if (connection === undefined || connection.deliveredSerial === serial) return
  if (ownMembership(node)?.role !== 'cloud-agent') return
  connection.deliveredSerial = serial
  node.syncQueue.add(peer, 'announcement')
}

/** @param deliveredSerial - of the definition that the peer had handled before it made this announcement */
export function recordRefusal(node: NodeState, peer: PeerId, theirs: Announcement, deliveredSerial = 0): void {
  const connection = node.connections.get(peer)
  if (connection === undefined) return
  const serial = Math.max(deliveredSerial, connection.refusedSerial ?? 0)
  const refusedSerial = theirs.definitionSerial < serial ? serial : undefined
  if (refusedSerial === connection.refusedSerial) return
  connection.refusedSerial = refusedSerial
  node.monitor.changed()
}

/** Documents that the other side lacks; the definition first, as revocation lists are verified against it. */
export function documentsFor(node: NodeState, announcement: Announcement): readonly SyncDocument[] {
  const roster = rosterOf(node)
  const definition = roster.definition()
  const known = new Map(announcement.revocations.map(({ issuer, version }) => [issuer, version]))
  const lists = [...roster.revocations().values()].filter(({ issuer, version }) => version > (known.get(issuer) ?? -1))
  return [
    ...(definition.serial > announcement.definitionSerial
      ? [{ kind: 'definition', token: definition.token } as const]
      : []),
    ...lists.map(({ token }) => ({ kind: 'revocations', token }) as const),
  ]
}

/** @throws {MeshError} try-later - this node knows no definition yet */
export function rosterOf(node: NodeState): MemberRoster {
  if (node.roster === undefined) throw refusal('try-later', 'This node is not a member yet')
  return node.roster
}

function onDocumentsChanged(node: NodeState): void {
  removeExpelled(node)
  node.link?.recheck()
  for (const peer of node.connections.keys()) node.syncQueue.add(peer, 'announcement')
  node.monitor.changed()
}
