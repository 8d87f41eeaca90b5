import { type Static, Type } from 'typebox'
import { SignedAmendment } from './cluster-orders.ts'
import { ClusterLabel } from './clusters.ts'
import { ConsoleRequest, SealedConsole } from './consoles.ts'
import { Day, DayCosts } from './costs.ts'
import { ClusterLogEntry, DeployedCloud, DeploymentOrder, HandOver } from './deployments.ts'

/*
 * What the agents of one cluster ask each other through its mesh, so that its owner can speak with any of them: each tells of
 * its own cloud, and orders reach all.
 */

const Counter = Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER })

/** As JSON, from agent to agent. */
export const AgentQuestion = Type.Union([
  Type.Object({ type: Type.Literal('report') }),
  Type.Object({ type: Type.Literal('events'), after: Counter }),
  Type.Object({ type: Type.Literal('costs'), since: Day }),
  /** Of the owner, who can open the answer alone. */
  Type.Object({ type: Type.Literal('console'), question: ConsoleRequest.properties.question }),
  /** Each agent checks it by itself. */
  Type.Object({ type: Type.Literal('amendment'), signed: SignedAmendment }),
  /** For an agent that has not got the deployment which an amendment changes: the coordinator went away too soon. */
  Type.Object({ type: Type.Literal('deployment'), order: DeploymentOrder }),
  /** For the newest deployment: the agent that asks lacks it. */
  Type.Object({ type: Type.Literal('newest') }),
  /** Whether the one machine of a service has left for good, by this revision and the amendment of it. */
  Type.Object({
    type: Type.Literal('left'),
    service: ClusterLabel,
    revision: Counter,
    amendment: Counter,
    /** Generation of the last hand-over that the asker knows. */
    generation: Type.Optional(Counter),
  }),
  /** Whether there is room for the one machine of a service, by this revision. */
  Type.Object({ type: Type.Literal('room'), service: ClusterLabel, revision: Counter }),
  Type.Object({ type: Type.Literal('hand-over'), handOver: HandOver }),
])
export type AgentQuestion = Static<typeof AgentQuestion>

/** Its answer, of the same type. */
export const AgentAnswer = Type.Union([
  Type.Object({
    type: Type.Literal('report'),
    cloud: DeployedCloud,
    /** Number of the amendment that it follows; 0 without one. */
    amendment: Counter,
  }),
  Type.Object({ type: Type.Literal('events'), events: Type.Array(ClusterLogEntry) }),
  Type.Object({ type: Type.Literal('costs'), days: Type.Array(DayCosts) }),
  /** Left out for what is no question. */
  Type.Object({ type: Type.Literal('console'), answer: Type.Optional(SealedConsole.properties.answer) }),
  /** Not followed: it is for another revision than this one, or the agent knows a newer one. */
  Type.Object({ type: Type.Literal('amendment'), isFollowed: Type.Boolean(), revision: Counter }),
  Type.Object({ type: Type.Literal('deployment'), revision: Counter }),
  Type.Object({ type: Type.Literal('newest'), order: Type.Optional(DeploymentOrder) }),
  /** Only who follows that revision, or a later one, can say that it will not start the machine again. */
  Type.Object({ type: Type.Literal('left'), isFollowed: Type.Boolean(), isLeft: Type.Boolean() }),
  Type.Object({
    type: Type.Literal('room'),
    isFollowed: Type.Boolean(),
    hasRoom: Type.Boolean(),
    /** There is none, but workers of the cluster would leave for it. */
    canMakeRoom: Type.Optional(Type.Boolean()),
  }),
  Type.Object({ type: Type.Literal('hand-over'), isFollowed: Type.Boolean() }),
])
export type AgentAnswer = Static<typeof AgentAnswer>
