import type { DirectoryEvent } from '../directory/next-directory.ts'
import type { Payload } from '../records/payloads.ts'
import type { MeshRecord } from '../records/record.ts'
import { isKind } from '../records/record-codec.ts'
import type { Membership } from '../trust/membership.ts'
import type { DialingEvent } from './dialing/next-dialing.ts'
import type { DetectorEvent } from './failure-detector/detector-events.ts'

/** Events that follow from one record, by the part of a member that handles them. */
export interface RecordEvents {
  readonly detector: readonly DetectorEvent[]
  readonly directory: readonly DirectoryEvent[]
  readonly dialing: readonly DialingEvent[]
}

/**
 * Events that follow from a new, verified record.
 *
 * @param membership - of its owner
 * @param isLive - it came by its topic, just published
 * @param isFollowed - this member subscribes to the owner's topic, so that further records will arrive
 */
export function eventsOfRecord(
  record: MeshRecord,
  membership: Membership,
  isFollowed: boolean,
  isLive: boolean,
): RecordEvents {
  const { owner: peer, bootId, sequence, ttlMs, subject } = record
  const version = { bootId, sequence }
  const { cloud } = membership.slot
  const seen: DetectorEvent = { type: 'seen', peer, cloud, version, ttlMs, isFollowed }
  const detector: DetectorEvent[] = [seen]
  const directory: DirectoryEvent[] = []
  const dialing: DialingEvent[] = []
  if (isKind(record, 'service')) {
    const { payload } = record
    directory.push({ type: 'stated', owner: peer, service: subject, version, payload, slot: membership.slot })
  } else if (isKind(record, 'presence')) {
    dialing.push({ type: 'learned', peer, addresses: addressesOf(record.payload) })
    directory.push({ type: 'drains', peer, isDraining: record.payload.state === 'draining' })
  } else if (isKind(record, 'suspicion')) {
    const { payload } = record
    const about = { bootId: payload.bootId, sequence: payload.sequence }
    detector.push({ type: 'suspected', from: peer, peer: subject, about, isLive })
  } else if (isKind(record, 'departure')) {
    detector.push({ type: 'departed', peer, version })
  }
  return { detector, directory, dialing }
}

function addressesOf(presence: Payload<'presence'>): readonly string[] {
  return presence.addresses
}
