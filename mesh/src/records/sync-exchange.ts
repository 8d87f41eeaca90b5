import type { PeerId } from '../trust/membership.ts'
import { refusal } from '../trust/refusals.ts'
import {
  differenceTo,
  digestOf,
  MAX_RECORDS_PER_MESSAGE,
  type RecordSet,
  requestedRecords,
  summariesFor,
} from './digest.ts'
import { readRecord } from './record-codec.ts'
import { MAX_CERTIFICATES_PER_MESSAGE, type SyncMessage } from './sync-messages.ts'
import type { Topic } from './topics.ts'

/** State that a side of an exchange reads. */
export interface SyncSource {
  /** The live records of a topic. */
  readonly recordsOf: (topic: Topic) => RecordSet
  /** Returns a member's certificate, if known. */
  readonly certificateOf: (peer: PeerId) => string | undefined
}

/** State of an exchange. `idle` waits for an opening message; the others wait for the peer's next message. */
export type SyncState =
  | { readonly phase: 'idle' }
  | { readonly phase: 'awaiting-summaries'; readonly topic: Topic }
  | { readonly phase: 'awaiting-difference'; readonly topic: Topic }
  | { readonly phase: 'awaiting-records' }
  | { readonly phase: 'done' }

/** One step of an exchange. */
export interface SyncStep {
  readonly state: SyncState
  readonly send: readonly SyncMessage[]
  /** Certificates to admit first, then records to receive. */
  readonly certificates: readonly string[]
  readonly records: readonly Uint8Array[]
}

const NOTHING = { send: [], certificates: [], records: [] } as const

/** Starts the periodic exchange of one topic by digest. */
export function startSync(topic: Topic, source: SyncSource): SyncStep {
  const digest = digestOf(source.recordsOf(topic))
  return { ...NOTHING, state: { phase: 'awaiting-summaries', topic }, send: [{ type: 'digest', topic, digest }] }
}

/** Requests all records of one topic: on joining, and after a network split. */
export function startSnapshot(topic: Topic): SyncStep {
  return { ...NOTHING, state: { phase: 'awaiting-records' }, send: [{ type: 'snapshot-request', topic }] }
}

/** Requests certificates. @param peers - at most 128 are sent */
export function startCertificateRequest(peers: readonly PeerId[]): SyncStep {
  const requested = peers.slice(0, MAX_CERTIFICATES_PER_MESSAGE)
  return { ...NOTHING, state: { phase: 'awaiting-records' }, send: [{ type: 'certificate-request', peers: requested }] }
}

/**
 * Handles a message of the other side. An exchange takes at most two round trips; records that do not fit follow in the
 * next one.
 *
 * ```
 * awaiting-summaries ──summaries──► awaiting-records ──records (last)──► done
 * idle ──digest──► awaiting-difference ──difference──► done
 * idle ──snapshot-request, certificate-request──► done
 * ```
 *
 * @throws {MeshError} malformed - an unexpected message
 */
export function nextSync(state: SyncState, message: SyncMessage, source: SyncSource): SyncStep {
  switch (message.type) {
    case 'summaries':
      if (state.phase !== 'awaiting-summaries') throw unexpected(message)
      return afterSummaries(source.recordsOf(state.topic), message, source)
    case 'difference':
      if (state.phase !== 'awaiting-difference') throw unexpected(message)
      return {
        state: { phase: 'done' },
        send: [
          recordsMessage(requestedRecords(source.recordsOf(state.topic), message.difference.missing), source, true),
        ],
        certificates: message.certificates,
        records: message.difference.records,
      }
    case 'records':
      if (state.phase !== 'awaiting-records') throw unexpected(message)
      return {
        state: message.isLast ? { phase: 'done' } : state,
        send: [],
        certificates: message.certificates,
        records: message.records,
      }
    case 'digest':
    case 'snapshot-request':
    case 'certificate-request':
      if (state.phase !== 'idle') throw unexpected(message)
      return handleOpening(message, source)
    default:
      throw unexpected(message)
  }
}

type Opening = Extract<SyncMessage, { readonly type: 'digest' | 'snapshot-request' | 'certificate-request' }>

function handleOpening(message: Opening, source: SyncSource): SyncStep {
  switch (message.type) {
    case 'digest': {
      const summaries = summariesFor(source.recordsOf(message.topic), message.digest)
      const isEqual = summaries.buckets.length === 0
      return {
        ...NOTHING,
        state: isEqual ? { phase: 'done' } : { phase: 'awaiting-difference', topic: message.topic },
        send: [{ type: 'summaries', summaries }],
      }
    }
    case 'snapshot-request':
      return { ...NOTHING, state: { phase: 'done' }, send: snapshotOf(source.recordsOf(message.topic), source) }
    case 'certificate-request': {
      const certificates = message.peers.map(source.certificateOf).filter((each) => each !== undefined)
      return {
        ...NOTHING,
        state: { phase: 'done' },
        send: [{ type: 'records', records: [], certificates, isLast: true }],
      }
    }
  }
}

function afterSummaries(
  set: RecordSet,
  message: Extract<SyncMessage, { readonly type: 'summaries' }>,
  source: SyncSource,
): SyncStep {
  if (message.summaries.buckets.length === 0) return { ...NOTHING, state: { phase: 'done' } }
  const difference = differenceTo(set, message.summaries)
  const certificates = certificatesFor(difference.records, source)
  return { ...NOTHING, state: { phase: 'awaiting-records' }, send: [{ type: 'difference', difference, certificates }] }
}

/** All records of a topic, in messages that carry the certificates of their owners. */
function snapshotOf(set: RecordSet, source: SyncSource): readonly SyncMessage[] {
  const messages: SyncMessage[] = []
  for (let from = 0; from === 0 || from < set.length; from += MAX_CERTIFICATES_PER_MESSAGE) {
    const part = set.slice(from, from + MAX_CERTIFICATES_PER_MESSAGE)
    const isLast = from + MAX_CERTIFICATES_PER_MESSAGE >= set.length
    messages.push(
      recordsMessage(
        part.map((signed) => signed.bytes),
        source,
        isLast,
      ),
    )
  }
  return messages
}

function recordsMessage(records: readonly Uint8Array[], source: SyncSource, isLast: boolean): SyncMessage {
  const sent = records.slice(0, MAX_RECORDS_PER_MESSAGE)
  return { type: 'records', records: sent, certificates: certificatesFor(sent, source), isLast }
}

function certificatesFor(records: readonly Uint8Array[], source: SyncSource): readonly string[] {
  const certificates = ownersOf(records).map(source.certificateOf)
  return certificates.filter((each) => each !== undefined).slice(0, MAX_CERTIFICATES_PER_MESSAGE)
}

/** This side has decoded these records before, so decoding them again cannot fail. */
function ownersOf(records: readonly Uint8Array[]): readonly PeerId[] {
  return [...new Set(records.map((bytes) => readRecord(bytes).record.owner))]
}

function unexpected(message: SyncMessage) {
  return refusal('malformed', `Unexpected sync message: ${message.type}`)
}
