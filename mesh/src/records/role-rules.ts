import type { Membership, Role } from '../trust/membership.ts'
import { isPeerId } from '../trust/peer-id.ts'
import type { MeshRecord, RecordKind } from './record.ts'
import { isKind } from './record-codec.ts'

/** Kinds of records that each role may publish. */
export const ALLOWED_KINDS: Readonly<Record<Role, readonly RecordKind[]>> = {
  coordinator: ['presence', 'suspicion', 'departure'],
  'cloud-agent': ['presence', 'suspicion', 'departure'],
  fixed: ['presence', 'service', 'suspicion', 'departure'],
  'demand-owner': ['presence', 'service', 'suspicion', 'departure'],
  worker: ['presence', 'suspicion', 'departure'],
}

/** The member may publish this record: its role allows the kind, and the subject is its own. */
export function mayPublish(member: Membership, record: MeshRecord): boolean {
  if (member.peer !== record.owner || !ALLOWED_KINDS[member.role].includes(record.kind)) return false
  return isOwnSubject(member, record) && isOwnCloud(member, record)
}

/**
 * Members publish only about their own service and themselves; a suspicion is about another member.
 */
function isOwnSubject(member: Membership, record: MeshRecord): boolean {
  switch (record.kind) {
    case 'service':
      return record.subject === member.slot.service
    case 'suspicion':
      return record.subject !== record.owner && isPeerId(record.subject)
    default:
      return record.subject === ''
  }
}

function isOwnCloud(member: Membership, record: MeshRecord): boolean {
  if (isKind(record, 'presence') || isKind(record, 'service')) {
    return record.payload.cloud === member.slot.cloud
  }
  return true
}
