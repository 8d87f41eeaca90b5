import type { MeshRecord, SignedRecord } from '../../src/records/record.ts'
import { signRecord } from '../../src/records/record-codec.ts'
import type { Topic } from '../../src/records/topics.ts'
import type { Identity } from '../../src/trust/identity.ts'
import type { Membership, Role } from '../../src/trust/membership.ts'
import { CLUSTER, identityOf, START } from '../trust/cluster.ts'

export const DIRECTORY: Topic = { name: 'directory' }
export const fixed: Identity = identityOf(20)
export const worker: Identity = identityOf(21)

export const SERVICE = {
  cloud: 'a',
  address: '10.0.0.7',
  ports: [{ name: 'http', port: 3128 }],
  health: 'passing',
} as const
export const PRESENCE = { cloud: 'a', state: 'ready', addresses: [] } as const

/** Returns a record of a fixed service, with overrides. */
export function recordOf(changes: Partial<MeshRecord> = {}): MeshRecord {
  const defaults = { owner: fixed.peer, bootId: START - 1000, sequence: 1, kind: 'service', subject: 'proxy' } as const
  return { ...defaults, issuedAt: START, ttlMs: 90_000, payload: SERVICE, ...changes }
}

export function sign(record: MeshRecord, by: Identity = fixed, cluster: string = CLUSTER): SignedRecord {
  return signRecord(record, cluster, by)
}

/** A record without a valid signature, for stores, which do not check it. */
export function unsigned(record: MeshRecord): SignedRecord {
  return signRecord(record, CLUSTER, { sign: () => new Uint8Array(64) })
}

export function memberOf(identity: Identity, role: Role, service: string, cloud = 'a'): Membership {
  return {
    cluster: CLUSTER,
    peer: identity.peer,
    role,
    slot: { service, cloud, slot: 0, generation: 1 },
    issuer: 'issuer',
    issuedAt: START,
    expiresAt: START + 1,
  }
}
