import { createHash } from 'node:crypto'
import type { MeshRecord, SignedRecord } from '@muster/mesh/internal/records/record.ts'
import { signRecord } from '@muster/mesh/internal/records/record-codec.ts'
import { peerIdOf } from '@muster/mesh/trust/peer-id.ts'
import { CLUSTER } from './plan.ts'

const SIGNATURE_BYTES = 64
/** A placeholder with the length of a typical certificate. */
const CERTIFICATE = 'c'.repeat(600)

/** Makes records look as they do on the wire, in size and framing, without the work of signing and reading each. */
export interface Seal {
  readonly sign: (record: MeshRecord) => SignedRecord
  /** Returns the record for these bytes, or undefined if no machine produced them. */
  readonly open: (bytes: Uint8Array) => SignedRecord | undefined
  readonly certificate: string
}

/** An encoded record for one key, reused until the payload changes. */
type Template = Pick<MeshRecord, 'owner' | 'kind' | 'subject'> & Pick<SignedRecord, 'bytes'>

/**
 * Encodes each record key of each owner once with the real codec; later records differ only in their signature. Sizes
 * and fingerprints are therefore realistic, and receivers identify a record by its bytes. The hostile-member tests
 * cover signatures and certificates.
 */
export function createSeal(): Seal {
  const templates = new WeakMap<object, Template>()
  const made = new WeakMap<Uint8Array, SignedRecord>()
  let count = 0
  const templateOf = (record: MeshRecord) => {
    const { owner, kind, subject, payload } = record
    const about = typeof payload === 'object' && payload !== null ? payload : {}
    const known = templates.get(about)
    if (known?.owner === owner && known.kind === kind && known.subject === subject) return known.bytes
    const real = { ...record, owner: realId(record.owner) }
    const named = record.kind === 'suspicion' ? { ...real, subject: realId(record.subject) } : real
    const { bytes } = signRecord(named, CLUSTER, { sign: () => new Uint8Array(SIGNATURE_BYTES) })
    templates.set(about, { owner, kind, subject, bytes })
    return bytes
  }
  return {
    certificate: CERTIFICATE,
    open: (bytes) => made.get(bytes),
    sign(record) {
      count += 1
      const bytes = new Uint8Array(templateOf(record))
      new DataView(bytes.buffer).setFloat64(bytes.length - 8, count)
      const signed = { record, bytes }
      made.set(bytes, signed)
      return signed
    },
  }
}

function realId(name: string): string {
  return peerIdOf(createHash('sha256').update(name).digest())
}
