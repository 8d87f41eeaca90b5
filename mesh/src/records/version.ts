import { compareBytes } from '../encoding/cbor.ts'
import type { MeshRecord, RecordKind, SignedRecord } from './record.ts'

/** Orders the statements of one owner. */
export interface Version {
  readonly bootId: number
  readonly sequence: number
}

/** Negative when `a` is older, zero for the same version. */
export function compareVersions(a: Version, b: Version): number {
  return a.bootId - b.bootId || a.sequence - b.sequence
}

/**
 * Total order of records with the same key, so that all stores choose the same one. If an owner signs two records with
 * the same version, the bytes decide.
 */
export function compareRecords(a: SignedRecord, b: SignedRecord): number {
  return compareVersions(a.record, b.record) || compareBytes(a.bytes, b.bytes)
}

/** Key of a record among those of its owner: kind and subject. */
export function recordKey({ kind, subject }: Pick<MeshRecord, 'kind' | 'subject'>): string {
  return subject === '' ? WITHOUT_SUBJECT[kind] : `${kind}/${subject}`
}

/** Precomputed: most records have no subject, and each arriving record needs its key several times. */
const WITHOUT_SUBJECT: Readonly<Record<RecordKind, string>> = {
  presence: 'presence/',
  service: 'service/',
  suspicion: 'suspicion/',
  departure: 'departure/',
}
