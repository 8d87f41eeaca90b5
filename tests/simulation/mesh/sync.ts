import type { SignedRecord } from '@muster/mesh/internal/records/record.ts'
import {
  nextSync,
  type SyncSource,
  type SyncState,
  type SyncStep,
  startSnapshot,
  startSync,
} from '@muster/mesh/internal/records/sync-exchange.ts'
import { encodeSyncMessage, type SyncMessage } from '@muster/mesh/internal/records/sync-messages.ts'
import { isSameTopic, type Topic, topicName } from '@muster/mesh/internal/records/topics.ts'
import type { PeerId } from '@muster/mesh/internal/trust/membership.ts'
import { countSync, type Traffic } from './traffic.ts'

/** Size of each side's `announcement`, excluding its certificate and its own records. */
const ANNOUNCEMENT_BYTES = 24

/** One side of an exchange. */
export interface SyncEnd {
  readonly id: PeerId
  readonly topics: readonly Topic[]
  readonly traffic: Traffic
  recordsOf(topic: Topic): readonly SignedRecord[]
  /** The records that this side published itself. */
  own(): readonly SignedRecord[]
  take(records: readonly Uint8Array[]): void
}

/** The link between the two sides, and its traffic accounting. */
export interface SyncWire {
  readonly certificate: string
  sizeOf(message: SyncMessage): number
  /** Runs at the other end when the message arrives there, if it does. */
  send(from: PeerId, to: PeerId, arrive: () => void): void
}

/**
 * Computes message sizes in the real encoding. Digests with the same topic and bucket count have the same size, so only
 * one is encoded. The same goes for responses that report no differences.
 */
export function createSizes(): SyncWire['sizeOf'] {
  const known = new Map<string, number>()
  const shapeOf = (message: SyncMessage) => {
    if (message.type === 'digest') return `${topicName('', message.topic)} ${message.digest.buckets.length}`
    if (message.type !== 'summaries' || message.summaries.buckets.length > 0) return undefined
    return `${message.type} ${message.summaries.bucketCount}`
  }
  return (message) => {
    const shape = shapeOf(message)
    const size = (shape === undefined ? undefined : known.get(shape)) ?? encodeSyncMessage(message).length
    if (shape !== undefined) known.set(shape, size)
    return size
  }
}

/**
 * Simulates a sync between two members: both announce their updates, then sync each shared topic as in
 * sync-exchange.ts. A lost message ends the exchange, as a broken stream would.
 */
export function syncBetween(wire: SyncWire, opener: SyncEnd, other: SyncEnd): void {
  sendAnnouncement(wire, opener, other, () =>
    sendAnnouncement(wire, other, opener, () => {
      for (const topic of opener.topics) {
        if (!follows(other, topic)) continue
        const isEmpty = opener.recordsOf(topic).every(({ record }) => record.owner === opener.id)
        const first = isEmpty ? startSnapshot(topic) : startSync(topic, sourceOf(opener, wire))
        send(wire, opener, other, first, { phase: 'idle' }, true)
      }
    }),
  )
}

function follows(end: SyncEnd, topic: Topic): boolean {
  return end.topics.some((one) => isSameTopic(one, topic))
}

function sendAnnouncement(wire: SyncWire, from: SyncEnd, to: SyncEnd, then: () => void): void {
  const records = from.own().map(({ bytes }) => bytes)
  const size = records.reduce((sum, { length }) => sum + length + 3, ANNOUNCEMENT_BYTES + wire.certificate.length)
  wire.send(from.id, to.id, () => {
    countSync(to.traffic, size, true)
    to.take(records)
    then()
  })
}

/** Sends a step's messages. The other side responds to the last one from its state, `theirs`. */
function send(wire: SyncWire, from: SyncEnd, to: SyncEnd, step: SyncStep, theirs: SyncState, isFirst: boolean): void {
  from.take(step.records)
  for (const message of step.send) {
    wire.send(from.id, to.id, () => receive(wire, to, from, message, theirs, step.state, isFirst))
  }
}

function receive(
  wire: SyncWire,
  self: SyncEnd,
  from: SyncEnd,
  message: SyncMessage,
  state: SyncState,
  theirs: SyncState,
  isFirst: boolean,
): void {
  countSync(self.traffic, wire.sizeOf(message), isFirst)
  const next = nextSync(state, message, sourceOf(self, wire))
  send(wire, self, from, next, theirs, false)
}

function sourceOf(end: SyncEnd, wire: SyncWire): SyncSource {
  return { recordsOf: (topic) => end.recordsOf(topic), certificateOf: () => wire.certificate }
}
