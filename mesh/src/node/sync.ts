import { isOwnAgent } from '../joining/create-joining.ts'
import { MeshError } from '../mesh-error.ts'
import type { SignedRecord } from '../records/record.ts'
import {
  nextSync,
  type SyncSource,
  type SyncStep,
  startCertificateRequest,
  startSnapshot,
  startSync,
} from '../records/sync-exchange.ts'
import {
  type Announcement,
  decodeSyncMessage,
  encodeSyncMessage,
  MAX_SYNC_BYTES,
  type SyncDocument,
  type SyncMessage,
} from '../records/sync-messages.ts'
import { isSameTopic, subscriptionsOf, type Topic } from '../records/topics.ts'
import { StorageError } from '../storage/storage-error.ts'
import type { FrameProtocol, FrameStream, Streams } from '../transport/streams.ts'
import type { PeerId } from '../trust/membership.ts'
import { refusal } from '../trust/refusals.ts'
import {
  acceptDefinition,
  acceptRevocations,
  announcementFor,
  documentsFor,
  recordDefinitionDelivery,
  recordDelivery,
  recordRefusal,
  rosterOf,
} from './documents.ts'
import { countRefusal } from './monitor.ts'
import { type NodeState, presenceOf } from './node-state.ts'
import { membershipOf } from './phase.ts'
import { cloudsOf } from './rendezvous.ts'
import type { SyncScope } from './sync-queue.ts'
import { acceptRecord, admitCertificate } from './validate-gossip.ts'

/** Protocol for exchanging records and signed documents. */
const SYNC_PROTOCOL: FrameProtocol = {
  name: '/muster/sync/1',
  maxFrameBytes: MAX_SYNC_BYTES,
  deadlineMs: 20_000,
  maxPerPeer: 4,
}
/** Maximum number of messages per side in one exchange. It fits a snapshot of a full store. */
const MAX_MESSAGES = 256

/** Serves syncs that other members start. */
export function serveSync(node: NodeState, streams: Streams): void {
  streams.serve(SYNC_PROTOCOL, (stream) =>
    guarded(node, stream, async () => {
      const first = await receiveMessage(stream)
      if (first === undefined) return
      if (first.type === 'announcement') await handleAnnouncement(node, stream, first)
      else await runExchange(node, stream, nextSync({ phase: 'idle' }, first, sourceOf(node)))
    }),
  )
}

/** Syncs with a peer. @throws {MeshError} unreachable, refused; malformed, too-large - the peer breaks the protocol */
export async function syncWith(node: NodeState, streams: Streams, peer: PeerId, scope: SyncScope): Promise<void> {
  await exchangeAnnouncements(node, streams, peer, false)
  if (scope === 'announcement') return
  for (const topic of sharedTopics(node, peer)) {
    const source = sourceOf(node)
    const isEmpty = source.recordsOf(topic).every(({ record }) => record.owner === node.deps.identity.peer)
    await opened(node, streams, peer, (stream) =>
      runExchange(node, stream, isEmpty ? startSnapshot(topic) : startSync(topic, source)),
    )
  }
}

/** Requests certificates from a peer and admits them. @throws {MeshError} as `syncWith` */
export async function fetchCertificates(
  node: NodeState,
  streams: Streams,
  peer: PeerId,
  owners: readonly PeerId[],
): Promise<void> {
  await opened(node, streams, peer, (stream) => runExchange(node, stream, startCertificateRequest(owners)))
}

/**
 * Exchanges announcements with a peer. Resolves once the peer has received everything.
 *
 * @param isWhole - as `announcementFor`
 * @throws {MeshError} as `syncWith`
 */
export async function exchangeAnnouncements(
  node: NodeState,
  streams: Streams,
  peer: PeerId,
  isWhole: boolean,
): Promise<void> {
  const deliveredSerial = node.connections.get(peer)?.deliveredSerial
  await opened(node, streams, peer, async (stream) => {
    await sendMessage(stream, { type: 'announcement', ...announcementFor(node, peer, isWhole) })
    for (let count = 0; count < MAX_MESSAGES; count++) {
      const message = await receiveMessage(stream)
      if (message?.type === 'document') await applyDocument(node, message, peer)
      else if (message?.type === 'announcement') {
        await applyAnnouncement(node, message, peer)
        recordRefusal(node, peer, message, deliveredSerial)
        const onHandled = await sendDocuments(node, stream, message)
        await stream.close()
        // The other side closes once it has handled everything.
        await stream.receive()
        return onHandled()
      } else throw refusal('malformed', 'The announcement exchange ended early')
    }
    throw refusal('too-large', `The announcement exchange exceeded ${MAX_MESSAGES} messages`)
  })
}

async function handleAnnouncement(node: NodeState, stream: FrameStream, theirs: Announcement): Promise<void> {
  await applyAnnouncement(node, theirs, stream.peer)
  recordRefusal(node, stream.peer, theirs)
  const onHandled = await sendDocuments(node, stream, theirs)
  await sendMessage(stream, { type: 'announcement', ...announcementFor(node, stream.peer, false) })
  for (let count = 0; count < MAX_MESSAGES; count++) {
    const message = await receiveMessage(stream)
    if (message === undefined) return onHandled()
    if (message.type !== 'document') throw refusal('malformed', `Expected a document, received ${message.type}`)
    await applyDocument(node, message, stream.peer)
  }
}

/** Sends the documents that a peer lacks. @returns a function to call once the peer has handled everything */
async function sendDocuments(node: NodeState, stream: FrameStream, theirs: Announcement): Promise<() => void> {
  const { serial } = rosterOf(node).definition()
  for (const each of documentsFor(node, theirs)) await sendMessage(stream, { type: 'document', ...each })
  return () => {
    recordDelivery(node, stream.peer)
    if (serial > theirs.definitionSerial) recordDefinitionDelivery(node, stream.peer, serial)
  }
}

async function applyAnnouncement(node: NodeState, announcement: Announcement, peer: PeerId): Promise<void> {
  const known = rosterOf(node).certificateOf(peer)
  if (announcement.certificate !== undefined && announcement.certificate !== known)
    await admitCertificate(node, announcement.certificate, peer)
  for (const bytes of announcement.records) acceptRecord(node, bytes, { isCertificateRequested: true }, peer)
  const connection = node.connections.get(peer)
  if (connection !== undefined) connection.announced = presenceOf(node, peer) ?? connection.announced
}

async function applyDocument(node: NodeState, { kind, token }: SyncDocument, peer: PeerId): Promise<void> {
  try {
    const isVouched = isOwnAgent(peer, node.joining?.credentials()?.membership.issuer, rosterOf(node).definition())
    await (kind === 'definition' ? acceptDefinition(node, token, isVouched) : acceptRevocations(node, token))
  } catch (error) {
    if (!(error instanceof StorageError)) return countRefusal(node.monitor, error, peer)
    node.deps.log.error({ error, kind }, 'cannot save a signed cluster document')
  }
}

/** Runs an exchange to its end. */
async function runExchange(node: NodeState, stream: FrameStream, first: SyncStep): Promise<void> {
  let step = first
  for (let count = 0; count < MAX_MESSAGES; count++) {
    for (const message of step.send) await sendMessage(stream, message)
    for (const certificate of step.certificates) await admitCertificate(node, certificate, stream.peer)
    for (const bytes of step.records) acceptRecord(node, bytes, { isCertificateRequested: true }, stream.peer)
    if (step.state.phase === 'done') return stream.close()
    const message = await receiveMessage(stream)
    if (message === undefined) throw refusal('malformed', 'The sync ended early')
    step = nextSync(step.state, message, sourceOf(node))
  }
  throw refusal('too-large', `The sync exceeded ${MAX_MESSAGES} messages`)
}

async function opened(
  node: NodeState,
  streams: Streams,
  peer: PeerId,
  run: (stream: FrameStream) => Promise<void>,
): Promise<void> {
  const stream = await streams.open(peer, SYNC_PROTOCOL)
  await guarded(node, stream, () => run(stream))
}

/** Resets the stream and counts a refusal when the peer breaks the protocol. */
async function guarded(node: NodeState, stream: FrameStream, run: () => Promise<void>): Promise<void> {
  try {
    await run()
  } catch (error) {
    stream.reset()
    if (error instanceof MeshError && error.code !== 'unreachable') countRefusal(node.monitor, error, stream.peer)
    throw error
  }
}

async function receiveMessage(stream: FrameStream): Promise<SyncMessage | undefined> {
  const frame = await stream.receive()
  return frame === undefined ? undefined : decodeSyncMessage(frame)
}

function sendMessage(stream: FrameStream, message: SyncMessage): Promise<void> {
  return stream.send(encodeSyncMessage(message))
}

function sourceOf(node: NodeState): SyncSource {
  return {
    recordsOf: (topic) => recordsOf(node, topic),
    certificateOf: (peer) => node.roster?.certificateOf(peer),
  }
}

/** Records of current members only; those of former members are not passed on. */
function recordsOf(node: NodeState, topic: Topic): readonly SignedRecord[] {
  const isMember = new Map<PeerId, boolean>()
  const found: SignedRecord[] = []
  for (const stored of node.member?.store.all() ?? []) {
    if (!isSameTopic(stored.topic, topic)) continue
    const { owner } = stored.record
    const isKnown = isMember.get(owner) ?? membershipOf(node, owner) !== undefined
    isMember.set(owner, isKnown)
    if (isKnown) found.push(stored)
  }
  return found
}

function sharedTopics(node: NodeState, peer: PeerId): readonly Topic[] {
  const theirs = membershipOf(node, peer)
  if (theirs === undefined) return []
  const followed = subscriptionsOf(theirs, cloudsOf(rosterOf(node).definition()))
  return (node.member?.topics ?? []).filter((topic) => followed.some((one) => isSameTopic(one, topic)))
}
