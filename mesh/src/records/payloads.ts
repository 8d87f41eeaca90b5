import {
  type Codec,
  type Decoded,
  field,
  flag,
  listOf,
  oneOf,
  optional,
  struct,
  text,
  uint,
} from '../encoding/codec.ts'
import type { RecordKind } from './record.ts'

/** Bytes of a name: a DNS label. */
const MAX_NAME_BYTES = 63
/** Addresses in one record; a node with more publishes the most reachable ones. */
export const MAX_ADDRESSES = 4
const MAX_PORT = 65_535
const MAX_JOBS = 2 ** 31 - 1
const MAX_DURATION_MS = 400 * 24 * 60 * 60_000

const name = text(MAX_NAME_BYTES, /^[a-z0-9]([a-z0-9-]*[a-z0-9])?$/)
/** Names chosen elsewhere: flavors of a cloud, classes of jobs. */
const freeName = text(32)
const cloudName = text(MAX_NAME_BYTES, /^([a-z0-9]([a-z0-9-]*[a-z0-9])?)?$/)
const durationMs = uint(MAX_DURATION_MS)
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
})

const port = struct({ name: field(0, name), port: field(1, uint(MAX_PORT)) })

/** A fixed service as its own machine sees it; the subject is its name. */
const service = struct({
  cloud: field(0, cloudName),
  /** IP address or host name. */
  address: field(1, text(64)),
  ports: field(2, listOf(port, 8)),
  /** Result of the last functional probe; a change is published at once. */
  health: field(3, oneOf(['unknown', 'passing', 'failing'])),
  // Key 4 was the time of that probe.
})

/** A machine that runs jobs. */
const worker = struct({
  cloud: field(0, cloudName),
  state: field(1, oneOf(['starting', 'idle', 'busy', 'draining', 'evicting'])),
  slots: field(2, uint(4096)),
  free: field(3, uint(4096)),
  /** Epoch milliseconds at which the last running job is expected to end. */
  expectedEndAt: optional(4, time),
  /** Asks for a replacement elsewhere before it drains. */
  wantsReplacement: optional(5, flag),
})

const flavorState = struct({
  flavor: field(0, freeName),
  state: field(1, oneOf(['unknown', 'ok', 'full', 'backoff'])),
})

/** A cloud as its agent sees it; the subject is its name. */
const cloud = struct({
  phase: field(0, oneOf(['absent', 'fixed-starting', 'ready', 'open', 'closing'])),
  flavors: field(1, listOf(flavorState, 8)),
  /** Instances that the quota still allows. */
  quotaLeft: optional(2, uint(MAX_JOBS)),
  booting: field(3, uint(MAX_JOBS)),
  live: field(4, uint(MAX_JOBS)),
  draining: field(5, uint(MAX_JOBS)),
  /** Instances whose existence the cloud has not confirmed. */
  uncertain: field(6, uint(MAX_JOBS)),
  bootP50Ms: optional(7, durationMs),
  bootP90Ms: optional(8, durationMs),
  failureStreak: optional(9, uint(MAX_JOBS)),
})

const jobClass = struct({ name: field(0, freeName), idle: field(1, uint(MAX_JOBS)) })

/** Demand of a queue for a scalable service, from one query; the subject is the service's name. */
const demand = struct({
  classes: field(0, listOf(jobClass, 8)),
  running: field(1, uint(MAX_JOBS)),
  /** Slots without work. */
  freeSlots: field(2, uint(MAX_JOBS)),
  /** Waiting time of the oldest idle job. */
  oldestIdleMs: optional(3, durationMs),
  meanLengthMs: optional(4, durationMs),
})

/** This member cannot reach another one; the subject is the other's PeerId. */
const suspicion = struct({
  reason: field(0, oneOf(['closed', 'silent', 'expired'])),
  /** The newest version known of it; a newer record refutes the suspicion. */
  bootId: field(1, time),
  sequence: field(2, uint()),
})

/** This member has left on purpose. */
const departure = struct({ reason: field(0, oneOf(['stopped', 'drained', 'evicted', 'superseded'])) })

/** Codecs of the payloads by kind: the published schema, field numbers included. */
export const PAYLOADS = { presence, service, worker, cloud, demand, suspicion, departure } as const satisfies {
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
