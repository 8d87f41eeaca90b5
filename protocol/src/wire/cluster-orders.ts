import { type Static, Type } from 'typebox'
import { AccountId } from './accounts.ts'
import { ClusterDefinition, ClusterId, ClusterLabel, PeerId } from './clusters.ts'
import { Timestamp } from './common.ts'
import { ConsoleRequest, SealedConsole } from './consoles.ts'
import { CloudDayCosts, Day } from './costs.ts'
import {
  ClusterLogEntry,
  Deployment,
  DestinationCloud,
  DrainedMachines,
  LeavingClouds,
  ReplacedMachine,
} from './deployments.ts'

/*
 * The owner of a cluster speaks with its cloud agents directly, over `/muster/order/1`, when the coordinator is away. What
 * changes the cluster is an *amendment* of the deployment that the coordinator has signed last: the agents follow it until
 * there is a newer deployment, and the coordinator makes it the next one as soon as it hears of it.
 */

const Counter = Type.Integer({ minimum: 1, maximum: Number.MAX_SAFE_INTEGER })

/** Machines of one service in one cloud, as their owner wants them. */
export const WantedMachines = Type.Object({
  service: ClusterLabel,
  cloud: ClusterLabel,
  count: Type.Integer({ minimum: 0, maximum: 100_000 }),
})
export type WantedMachines = Static<typeof WantedMachines>

/** A replacement, and the number of the amendment that has ordered it. */
export const OrderedReplacement = Type.Object({ ...ReplacedMachine.properties, number: Counter })
export type OrderedReplacement = Static<typeof OrderedReplacement>

const Replacements = Type.Array(OrderedReplacement, { maxItems: 256 })

/** A change of a deployment, signed by a client of the cluster's owner (purpose `amendment`). */
export const Amendment = Type.Object({
  cluster: ClusterId,
  /** Of the deployment that it changes; void for any other one. */
  revision: Counter,
  /** Of several amendments of one revision, the highest counts. */
  number: Counter,
  change: Type.Union([
    Type.Object({
      type: Type.Literal('machines'),
      /** How many machines there are; places that are left out have none. Flavors and images stay. */
      machines: Type.Array(WantedMachines, { maxItems: 4096 }),
      drained: DrainedMachines,
      /** Left out: as the deployment says. */
      isPaused: Type.Optional(Type.Boolean()),
      replaced: Type.Optional(ReplacedMachine),
      /** By earlier amendments of this revision, oldest first. */
      replacedBefore: Type.Optional(Replacements),
      leaving: Type.Optional(LeavingClouds),
      destination: Type.Optional(DestinationCloud),
    }),
    /** All machines of the cluster end. */
    Type.Object({ type: Type.Literal('end') }),
  ]),
})
export type Amendment = Static<typeof Amendment>

/** A signed `Amendment`, base64url. */
export const SignedAmendment = Type.String({
  pattern: '^[A-Za-z0-9_-]+$',
  maxLength: 60_000,
  description: 'base64url',
})

/** What an owner asks an agent for. */
export const ClusterRequest = Type.Union([
  Type.Object({ type: Type.Literal('show') }),
  Type.Object({
    type: Type.Literal('events'),
    /** Numbers of the last events that are known, by cloud. */
    after: Type.Record(ClusterLabel, Type.Integer({ minimum: 0 })),
  }),
  /** Machine time and money from a day on. */
  Type.Object({ type: Type.Literal('costs'), since: Day }),
  /** Passed on to the agent of that cloud, which alone can read the console. */
  Type.Object({ type: Type.Literal('console'), ...ConsoleRequest.properties }),
  Type.Object({
    type: Type.Literal('amend'),
    /** Number of the amendment that was seen; 0 when there was none. */
    after: Type.Integer({ minimum: 0 }),
    amendment: SignedAmendment,
  }),
])
export type ClusterRequest = Static<typeof ClusterRequest>

/** A request on its way, signed by a client of the owner (purpose `cluster-order`). */
export const ClusterOrder = Type.Object({
  /** Whom it is for: nobody else may use it. */
  agent: PeerId,
  /** Of the client, and the cluster: others may have one of the same name at this agent. */
  account: AccountId,
  /** Name or id. */
  cluster: Type.String({ minLength: 1, maxLength: 63 }),
  /** Rises with each order of a client, so that none is obeyed twice. */
  number: Counter,
  expiresAt: Timestamp,
  request: ClusterRequest,
})
export type ClusterOrder = Static<typeof ClusterOrder>

/** Longest time for which an order may be valid. */
export const MAX_ORDER_LIFE_MS = 10 * 60_000

/** A cluster as its agents know it. */
export const ClusterView = Type.Object({
  id: ClusterId,
  name: ClusterLabel,
  /** Of the definition. */
  version: Counter,
  definition: ClusterDefinition,
  coordinator: PeerId,
  /** Of the amendment that is followed; 0 without one. */
  amendment: Type.Integer({ minimum: 0 }),
  /** What that one has replaced: the next one has to repeat it. */
  replacements: Type.Optional(Replacements),
  deployment: Deployment,
})
export type ClusterView = Static<typeof ClusterView>

/**
 * Why an agent does not obey.
 *
 * `protocol` it does not know such an order · `forged` not signed, or for another agent · `unknown-client` the signer may
 * give no orders here · `unknown-cluster` · `expired` · `repeated` its number was used · `changed` the cluster is no longer
 * what was seen · `ending` its machines end already · `count-refused` the definition does not allow it · `unavailable` the
 * agent cannot write it down · `agent-silent` that of another cloud does not answer
 */
export const OrderRefusal = Type.Union([
  Type.Literal('protocol'),
  Type.Literal('forged'),
  Type.Literal('unknown-client'),
  Type.Literal('unknown-cluster'),
  Type.Literal('expired'),
  Type.Literal('repeated'),
  Type.Literal('changed'),
  Type.Literal('ending'),
  Type.Literal('count-refused'),
  Type.Literal('unavailable'),
  Type.Literal('agent-silent'),
])
export type OrderRefusal = Static<typeof OrderRefusal>

/** The answer of an agent, as JSON. The connection proves who gives it. */
export const ClusterOrderAnswer = Type.Union([
  Type.Object({ type: Type.Literal('view'), view: ClusterView }),
  /** In the order in which they happened; `number` counts for each cloud. */
  Type.Object({ type: Type.Literal('events'), events: Type.Array(ClusterLogEntry) }),
  /** Oldest first. */
  Type.Object({ type: Type.Literal('costs'), days: Type.Array(CloudDayCosts) }),
  Type.Object({ type: Type.Literal('console'), ...SealedConsole.properties }),
  Type.Object({
    type: Type.Literal('refused'),
    code: OrderRefusal,
    message: Type.String(),
    hint: Type.Optional(Type.String()),
  }),
])
export type ClusterOrderAnswer = Static<typeof ClusterOrderAnswer>
