import { type Static, Type } from 'typebox'
import { SignedAmendment } from './cluster-orders.ts'
import { ClusterLabel } from './clusters.ts'
import { ConsoleRequest, SealedConsole } from './consoles.ts'
import { Day, DayCosts } from './costs.ts'
import { ClusterLogEntry, DeployedCloud, Failover } from './deployments.ts'
import { DeploymentRequest } from './signed-clusters.ts'

/*
 * Messages between the cloud agents of one cluster, over its mesh. They let the owner use any one agent: each reports
 * on its own cloud, and orders are forwarded to all.
 */

const Counter = Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER })

/** A request from one agent to another, as JSON. */
export const PeerRequest = Type.Union([
  Type.Object({ type: Type.Literal('report') }),
  Type.Object({ type: Type.Literal('events'), after: Counter }),
  Type.Object({ type: Type.Literal('costs'), since: Day }),
  /** The owner's console query. Only the owner can decrypt the response. */
  Type.Object({ type: Type.Literal('console'), request: ConsoleRequest.properties.request }),
  /** Each agent verifies the amendment itself. */
  Type.Object({ type: Type.Literal('amendment'), signed: SignedAmendment }),
  /** Forwards the base deployment of an amendment to an agent that missed it before the coordinator went down. */
  Type.Object({ type: Type.Literal('deployment'), order: DeploymentRequest }),
  /** Requests the newest deployment, which the sender lacks. */
  Type.Object({ type: Type.Literal('newest') }),
  /**
   * Checks whether a singleton has permanently left the peer's cloud, as of this revision and amendment.
   */
  Type.Object({
    type: Type.Literal('left'),
    service: ClusterLabel,
    revision: Counter,
    amendment: Counter,
    /** Generation of the last failover that the sender knows. */
    generation: Type.Optional(Counter),
  }),
  /** Checks whether the peer has capacity for a singleton, as of this revision. */
  Type.Object({ type: Type.Literal('capacity'), service: ClusterLabel, revision: Counter }),
  Type.Object({ type: Type.Literal('failover'), failover: Failover }),
])
export type PeerRequest = Static<typeof PeerRequest>

/** The response, with the same `type` as the request. */
export const PeerResponse = Type.Union([
  Type.Object({
    type: Type.Literal('report'),
    cloud: DeployedCloud,
    /** Number of the amendment in effect; 0 if there is none. */
    amendment: Counter,
  }),
  Type.Object({ type: Type.Literal('events'), events: Type.Array(ClusterLogEntry) }),
  Type.Object({ type: Type.Literal('costs'), days: Type.Array(DayCosts) }),
  /** `response` is absent if the query was malformed. */
  Type.Object({ type: Type.Literal('console'), response: Type.Optional(SealedConsole.properties.response) }),
  /** `isFollowed` is false if the amendment is for another revision, or the agent has a newer one. */
  Type.Object({ type: Type.Literal('amendment'), isFollowed: Type.Boolean(), revision: Counter }),
  Type.Object({ type: Type.Literal('deployment'), revision: Counter }),
  Type.Object({ type: Type.Literal('newest'), order: Type.Optional(DeploymentRequest) }),
  /** Only an agent on that revision or a later one can guarantee that it will not relaunch the machine. */
  Type.Object({ type: Type.Literal('left'), isFollowed: Type.Boolean(), isLeft: Type.Boolean() }),
  Type.Object({
    type: Type.Literal('capacity'),
    isFollowed: Type.Boolean(),
    hasCapacity: Type.Boolean(),
    /** True if there is no capacity now, but the agent would remove workers of this cluster to free some. */
    canPreempt: Type.Optional(Type.Boolean()),
  }),
  Type.Object({ type: Type.Literal('failover'), isFollowed: Type.Boolean() }),
])
export type PeerResponse = Static<typeof PeerResponse>
