import { decodeCanonical, encodeCanonical } from '../encoding/cbor.ts'
import { bytes, type Codec, field, struct, text, uint } from '../encoding/codec.ts'
import { type Identity, signedBytes } from '../trust/identity.ts'
import { peerIdCodec } from '../trust/peer-id.ts'
import { refusal } from '../trust/refusals.ts'
import type { VerifySignature } from '../trust/verifier.ts'
import { type KindRecord, PAYLOADS } from './payloads.ts'
import { MAX_RECORD_BYTES, type MeshRecord, type RecordKind, type SignedRecord } from './record.ts'

/** Version of the encoding; others are refused. */
const RECORD_VERSION = 1
/** Longest lifetime of a record. */
const MAX_TTL_MS = 10 * 60_000
/** Wire number of each record kind. Numbers 2, 3 and 4 belonged to removed kinds and are reserved: never reuse them. */
const KIND_NUMBERS: Readonly<Record<RecordKind, number>> = { presence: 0, service: 1, suspicion: 5, departure: 6 }

/** All record kinds. */
export const RECORD_KINDS = Object.keys(KIND_NUMBERS) as readonly RecordKind[]

const SIGNATURE_BYTES = 64
const PURPOSE = 'muster-record-1'

const anyValue: Codec<unknown> = { encode: (value) => value, decode: (value) => value }
const body = struct({
  owner: field(0, peerIdCodec),
  bootId: field(1, uint()),
  sequence: field(2, uint()),
  kind: field(3, uint(255)),
  subject: field(4, text(63)),
  issuedAt: field(5, uint()),
  ttlMs: field(6, uint(MAX_TTL_MS)),
  payload: field(7, anyValue),
})
const signature = bytes(SIGNATURE_BYTES)
const envelopeBody = bytes(1, MAX_RECORD_BYTES)

/**
 * Signs a record: CBOR array of version, encoded body, signature. The cluster is signed but not sent, so that a record
 * of one cluster is invalid in another.
 *
 * @throws {MeshError} malformed - outside the bounds of its kind
 * @throws {MeshError} too-large - more than `MAX_RECORD_BYTES`
 */
export function signRecord(record: MeshRecord, cluster: string, identity: Pick<Identity, 'sign'>): SignedRecord {
  // The payload was made for the codec of its kind; TypeScript cannot see that.
  const codec: Codec<unknown> = PAYLOADS[record.kind]
  const kind = KIND_NUMBERS[record.kind]
  const encoded = encodeCanonical(body.encode({ ...record, kind, payload: codec.encode(record.payload) }))
  const signed = identity.sign(signedBytes(PURPOSE, cluster, encoded))
  const whole = encodeCanonical([RECORD_VERSION, encoded, signed])
  if (whole.length > MAX_RECORD_BYTES) {
    throw refusal('too-large', `The ${record.kind} record has ${whole.length} bytes; the limit is ${MAX_RECORD_BYTES}`)
  }
  return { record, bytes: whole }
}

/** A decoded record whose signature is not verified yet. */
export interface ReadRecord extends SignedRecord {
  readonly isSigned: (cluster: string, verify: VerifySignature) => boolean
}

/**
 * Decodes a record. Unknown fields are ignored, but stay in `bytes` and under the signature.
 *
 * @throws {MeshError} too-large, malformed
 * @throws {MeshError} version-mismatch - unknown version or kind
 */
export function readRecord(whole: Uint8Array): ReadRecord {
  const outer = decodeCanonical(whole, MAX_RECORD_BYTES)
  if (!Array.isArray(outer)) throw refusal('malformed', 'Not a record')
  const parts: readonly unknown[] = outer
  if (typeof parts[0] !== 'number') throw refusal('malformed', 'Not a record')
  if (parts[0] !== RECORD_VERSION) {
    throw refusal('version-mismatch', `Unsupported record version ${parts[0]}; this program reads ${RECORD_VERSION}`)
  }
  if (parts.length !== 3) throw refusal('malformed', 'Not a record')
  const encoded = envelopeBody.decode(parts[1])
  const signed = signature.decode(parts[2])
  const fields = body.decode(decodeCanonical(encoded, MAX_RECORD_BYTES))
  const kind = RECORD_KINDS.find((each) => KIND_NUMBERS[each] === fields.kind)
  if (kind === undefined) throw refusal('version-mismatch', 'Unknown kind of record')
  const record: MeshRecord = { ...fields, kind, payload: PAYLOADS[kind].decode(fields.payload) }
  return {
    record,
    bytes: whole,
    isSigned: (cluster, verify) => verify(record.owner, signed, signedBytes(PURPOSE, cluster, encoded)),
  }
}

/** Narrows a record to a kind. Reading and publishing have checked that the payload is of that kind. */
export function isKind<K extends RecordKind>(record: MeshRecord, kind: K): record is MeshRecord & KindRecord<K> {
  return record.kind === kind
}
