import type { Version } from '../../records/version.ts'
import type { PeerId } from '../../trust/membership.ts'
import type { MemberStatus } from './detector-state.ts'

/** Input of the failure detector. Records in it are verified. */
export type DetectorEvent =
  /** A record of a member arrived: by a topic that this node follows (`isFollowed`), or once through a connection. */
  | {
      readonly type: 'seen'
      readonly peer: PeerId
      readonly cloud: string
      readonly version: Version
      readonly ttlMs: number
      readonly isFollowed: boolean
    }
  /** A member announces that it leaves. */
  | { readonly type: 'departed'; readonly peer: PeerId; readonly version: Version }
  | { readonly type: 'connected'; readonly peer: PeerId }
  /** `isGraceful`: one end closed the connection deliberately, so it is no evidence about the member's health. */
  | { readonly type: 'disconnected'; readonly peer: PeerId; readonly isGraceful: boolean }
  /**
   * A member suspects another one, possibly this one. `isLive`: it arrived by gossip just now, rather than by a sync.
   */
  | {
      readonly type: 'suspected'
      readonly from: PeerId
      readonly peer: PeerId
      readonly about: Version
      readonly isLive: boolean
    }
  | { readonly type: 'probe-succeeded'; readonly peer: PeerId; readonly probe: number }
  | { readonly type: 'probe-failed'; readonly peer: PeerId; readonly probe: number }
  /** Result of an indirect probe; undefined when the proxy itself did not respond. */
  | {
      readonly type: 'indirect-probe-result'
      readonly peer: PeerId
      readonly probe: number
      readonly isReachable: boolean | undefined
    }
  /** A member requests that this one probe a third (SWIM's `ping-req`). */
  | {
      readonly type: 'indirect-probe-requested'
      readonly requester: PeerId
      readonly requestId: number
      readonly peer: PeerId
    }
  /** The cloud confirms that the machine is deleted. */
  | { readonly type: 'confirmed-gone'; readonly peer: PeerId }
  /** At least once a second, and at `wakeAt`. */
  | { readonly type: 'tick' }

/** Output of the failure detector. */
export type DetectorEffect =
  /**
   * Probe the member on an existing or new connection within `timeoutMs`. `suspected` is included so that it can
   * refute.
   */
  | {
      readonly type: 'probe'
      readonly peer: PeerId
      readonly probe: number
      readonly timeoutMs: number
      readonly suspected: Version | undefined
    }
  | {
      readonly type: 'indirect-probe'
      readonly proxy: PeerId
      readonly peer: PeerId
      readonly probe: number
      readonly timeoutMs: number
    }
  | {
      readonly type: 'respond-indirect-probe'
      readonly requester: PeerId
      readonly requestId: number
      readonly isReachable: boolean
    }
  /** Close a connection that is dead although neither end closed it. */
  | { readonly type: 'hang-up'; readonly peer: PeerId }
  /** Publish a suspicion. */
  | { readonly type: 'suspect'; readonly peer: PeerId; readonly about: Version }
  /** Publish something newer than `above`, which proves that this member is alive. */
  | { readonly type: 'refute'; readonly above: Version }
  | {
      readonly type: 'status-changed'
      readonly peer: PeerId
      readonly from: MemberStatus | undefined
      readonly to: MemberStatus | undefined
    }
  /** So many members of a cloud appear lost that this node is probably isolated. It declares none of them gone. */
  | { readonly type: 'isolated'; readonly cloud: string; readonly lost: number; readonly of: number }
  | { readonly type: 'recovered'; readonly cloud: string }
  /** This process was paused; conclusions from the silence meanwhile are dropped. */
  | { readonly type: 'resumed'; readonly pausedMs: number }

/** Events of one type. */
export type DetectorEventOf<T extends DetectorEvent['type']> = Extract<DetectorEvent, { type: T }>
