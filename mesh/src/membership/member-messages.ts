import type { EndpointDiff } from '../directory/endpoint-diff.ts'
import type { Payload } from '../records/payloads.ts'
import type { RecordKind, SignedRecord } from '../records/record.ts'
import type { Topic } from '../records/topics.ts'
import type { Version } from '../records/version.ts'
import type { TransportEvent } from '../transport/transport.ts'
import type { Membership, PeerId } from '../trust/membership.ts'
import type { DialingStart, RememberedPeer } from './dialing/dialing-state.ts'
import type { DetectorEffect } from './failure-detector/detector-events.ts'

/** Requests between members, besides the exchange of records. */
export type MeshRequest =
  /** Liveness probe. `suspected` is the receiver's version that is under suspicion, so that it can refute. */
  | { readonly type: 'probe'; readonly suspected: Version | undefined }
  /** Requests that the receiver probe a third member. */
  | { readonly type: 'indirect-probe'; readonly peer: PeerId }
  /** Requests peers to connect to. */
  | { readonly type: 'peers' }

export type MeshResponse =
  | { readonly type: 'here' }
  | { readonly type: 'reach'; readonly isReachable: boolean }
  /** At most `MAX_EXCHANGED_PEERS`. */
  | { readonly type: 'peers'; readonly peers: readonly Pick<RememberedPeer, 'peer' | 'addresses'>[] }

/** Maximum number of peers in one response. */
export const MAX_EXCHANGED_PEERS = 16

/** Both clocks at one moment. Only the wall clock may jump. */
export interface Times {
  /** Epoch milliseconds. */
  readonly wall: number
  /** Milliseconds. */
  readonly monotonic: number
}

/** A statement that a member publishes about itself, or about another one it suspects. */
export type MemberStatement = {
  readonly [K in RecordKind]: { readonly kind: K; readonly subject: string; readonly payload: Payload<K> }
}[RecordKind]

/** Input of a member. Records and messages in it are verified. */
export type MemberEvent =
  | TransportEvent<MeshRequest, MeshResponse, SignedRecord>
  /** Records from a sync with a peer, verified but not stored; see also `Member.take`. */
  | { readonly type: 'synced'; readonly records: readonly { readonly signed: SignedRecord; readonly topic: Topic }[] }
  /** Publishes a statement and refreshes it periodically. */
  | { readonly type: 'state'; readonly statement: MemberStatement }
  | { readonly type: 'used'; readonly owner: PeerId; readonly service: string; readonly isOk: boolean }
  | { readonly type: 'measured'; readonly peer: PeerId; readonly rttMs: number }
  /** The cloud confirms that the machine is deleted. */
  | { readonly type: 'confirmed-gone'; readonly peer: PeerId }
  /** The definition has changed: new lists of clouds and rendezvous points. */
  | { readonly type: 'redefined'; readonly clouds: readonly string[]; readonly rendezvous: DialingStart['rendezvous'] }
  | { readonly type: 'leave'; readonly reason: Payload<'departure'>['reason'] }
  /** At `wakeAt`, so at least once a second. */
  | { readonly type: 'tick' }

/** Output of a member. */
export type MemberEffect =
  | { readonly type: 'dial'; readonly peer: PeerId; readonly addresses: readonly string[] }
  | { readonly type: 'hang-up'; readonly peer: PeerId }
  | {
      readonly type: 'request'
      readonly peer: PeerId
      readonly id: number
      readonly body: MeshRequest
      readonly timeoutMs: number
    }
  | { readonly type: 'respond'; readonly peer: PeerId; readonly id: number; readonly body: MeshResponse }
  | { readonly type: 'publish'; readonly topic: Topic; readonly signed: SignedRecord }
  /** Exchange records with a peer in both directions; new ones come back as `synced`. */
  | { readonly type: 'sync'; readonly peer: PeerId }
  | { readonly type: 'persist'; readonly peers: readonly RememberedPeer[] }
  | { readonly type: 'endpoints-changed'; readonly difference: EndpointDiff }
  | Extract<DetectorEffect, { type: 'status-changed' | 'isolated' | 'recovered' | 'resumed' }>

/** Identity of this member, and the memberships that it trusts. */
export interface MemberIdentity {
  readonly membership: Membership
  readonly bootId: number
  /** Names of the cluster's clouds. */
  readonly clouds: readonly string[]
  /** Membership of another member by its valid certificate. */
  readonly membershipOf: (peer: PeerId) => Membership | undefined
}
