import { type Codec, type Decoded, field, listOf, oneOf, optional, struct, text, uint } from '../encoding/codec.ts'
import type { RecordKind } from './record.ts'

/** Maximum length of a name, which is a DNS label. */
const MAX_NAME_BYTES = 63
/** Maximum number of addresses per record. A node with more publishes the most reachable ones. */
export const MAX_ADDRESSES = 4
const MAX_PORT = 65_535

const name = text(MAX_NAME_BYTES, /^[a-z0-9]([a-z0-9-]*[a-z0-9])?$/)
const cloudName = text(MAX_NAME_BYTES, /^([a-z0-9]([a-z0-9-]*[a-z0-9])?)?$/)
const time = uint()

/** This member is present. `cloud` is empty for the coordinator, which is in none. */
const presence = struct({
  cloud: field(0, cloudName),
  state: field(1, oneOf(['joining', 'ready', 'draining'])),
  /** Multiaddrs without the peer. */
  addresses: field(2, listOf(text(128), MAX_ADDRESSES)),
  /** IP address for users' programs, if others of its cloud can reach one. */
  address: optional(3, text(45)),
  program: optional(4, text(24)),
  /** IPv4 address at which other clouds reach this machine's WireGuard port. */
  publicAddress: optional(5, text(15)),
  /** That port, if the address is a gateway's. */
  publicPort: optional(6, uint(MAX_PORT)),
})

const port = struct({ name: field(0, name), port: field(1, uint(MAX_PORT)) })

/** A fixed service as its own machine sees it; the subject is its name. */
const service = struct({
  cloud: field(0, cloudName),
  /** IP address or host name. */
  address: field(1, text(64)),
  ports: field(2, listOf(port, 8)),
  /** Result of the last functional probe; a change is published immediately. */
  health: field(3, oneOf(['unknown', 'passing', 'failing'])),
  // Key 4 was the time of that probe.
})

/** This member cannot reach another one; the subject is the other's PeerId. */
const suspicion = struct({
  reason: field(0, oneOf(['closed', 'silent', 'expired'])),
  /** The newest version known of it; a newer record refutes the suspicion. */
  bootId: field(1, time),
  sequence: field(2, uint()),
})

/** This member has left deliberately. */
const departure = struct({ reason: field(0, oneOf(['stopped', 'drained', 'evicted', 'superseded'])) })

/** Codecs of the payloads by kind: the published schema, field numbers included. */
export const PAYLOADS = { presence, service, suspicion, departure } as const satisfies {
  readonly [K in RecordKind]: Codec<never> | Codec<unknown>
}

/** Payload of a record kind. */
export type Payload<K extends RecordKind> = Decoded<(typeof PAYLOADS)[K]>

export type PresencePayload = Payload<'presence'>
export type ServicePayload = Payload<'service'>
export type DeparturePayload = Payload<'departure'>

/** A record of one kind with a typed payload; `isKind` narrows to it. */
export interface KindRecord<K extends RecordKind> {
  readonly kind: K
  readonly payload: Payload<K>
}
