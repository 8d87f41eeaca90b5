import type { SignedRecord } from '@muster/mesh/internal/records/record.ts'
import {
  nextSync,
  type SyncSource,
  type SyncState,
  type SyncStep,
  startSnapshot,
  startSync,
} from '@muster/mesh/internal/records/sync-exchange.ts'
import type { SyncMessage } from '@muster/mesh/internal/records/sync-messages.ts'
import { isSameTopic, type Topic } from '@muster/mesh/internal/records/topics.ts'
import type { PeerId } from '@muster/mesh/internal/trust/membership.ts'

/** One side of an exchange. */
export interface SyncEnd {
  readonly id: PeerId
  readonly topics: readonly Topic[]
  recordsOf(topic: Topic): readonly SignedRecord[]
  /** The records that this side published itself. */
  own(): readonly SignedRecord[]
  take(records: readonly Uint8Array[]): void
}

/** The link between the two sides. */
export interface SyncWire {
  readonly certificate: string
  /** Runs at the other end when the message arrives there, if it does. */
  send(from: PeerId, to: PeerId, arrive: () => void): void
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
        send(wire, opener, other, first, { phase: 'idle' })
      }
    }),
  )
}

function follows(end: SyncEnd, topic: Topic): boolean {
  return end.topics.some((one) => isSameTopic(one, topic))
}

function sendAnnouncement(wire: SyncWire, from: SyncEnd, to: SyncEnd, then: () => void): void {
  const records = from.own().map(({ bytes }) => bytes)
  wire.send(from.id, to.id, () => {
    to.take(records)
    then()
  })
}

/** Sends a step's messages. The other side responds to the last one from its state, `theirs`. */
function send(wire: SyncWire, from: SyncEnd, to: SyncEnd, step: SyncStep, theirs: SyncState): void {
  from.take(step.records)
  for (const message of step.send) {
    wire.send(from.id, to.id, () => receive(wire, to, from, message, theirs, step.state))
  }
}

function receive(
  wire: SyncWire,
  self: SyncEnd,
  from: SyncEnd,
  message: SyncMessage,
  state: SyncState,
  theirs: SyncState,
): void {
  const next = nextSync(state, message, sourceOf(self, wire))
  send(wire, self, from, next, theirs)
}

function sourceOf(end: SyncEnd, wire: SyncWire): SyncSource {
  return { recordsOf: (topic) => end.recordsOf(topic), certificateOf: () => wire.certificate }
}
