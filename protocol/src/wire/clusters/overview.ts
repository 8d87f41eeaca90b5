import { type Static, Type } from 'typebox'
import { Timestamp } from '../common.ts'
import { Price } from './clouds.ts'
import { ClusterStatus } from './cluster-status.ts'
import { Budget, ClusterId } from './clusters.ts'
import { JobDetails } from './jobs.ts'
import { NetworkPath } from './network-report.ts'
import { JobCounts } from './scaling.ts'
import { STATES } from './status.ts'

const Count = Type.Integer({ minimum: 0 })

/**
 * What a machine is doing. It is its state, except that a ready worker is `busy` or `idle` while its queue reports, and
 * that every machine is `unknown` while the agent of its cloud is offline.
 */
export const MachineActivity = Type.Enum(['busy', 'idle', ...STATES, 'unknown'])
export type MachineActivity = Static<typeof MachineActivity>

/** One cloud of a cluster, with its machines by service and slot. */
export const CloudOverview = Type.Object({
  name: Type.String(),
  /** When its agent last made contact. Present only while the agent is offline. */
  staleSince: Type.Optional(Timestamp),
  /** What its machines cost per hour, by currency. */
  hourly: Type.Array(Price),
  machines: Type.Array(
    Type.Object({ name: Type.String(), service: Type.String(), generation: Count, activity: MachineActivity }),
  ),
})
export type CloudOverview = Static<typeof CloudOverview>

/** A cloud's members in the mesh, as the coordinator and that cloud's agent see them. */
export const MeshLink = Type.Object({
  cloud: Type.String(),
  /** Whether its cloud agent is alive. */
  hasAgent: Type.Boolean(),
  /** The machines that are alive. */
  machines: Count,
  /** The members that have stopped responding, but are not given up yet. */
  suspected: Count,
})
export type MeshLink = Static<typeof MeshLink>

/** A cost per hour by currency, and the cores of the machines that have no price. */
const Hourly = Type.Object({ prices: Type.Array(Price), unpriced: Count })

/** What a cluster costs. Only `volumes` includes anything but its machines. */
export const ClusterSpending = Type.Object({
  now: Hourly,
  /** At its full size. Absent if the workers have no maximum. */
  ceiling: Type.Optional(Hourly),
  /** Since the first of the month in UTC. Agents report it every ten minutes. See `ServiceCosts`. */
  month: Type.Object({ money: Type.Array(Price), seconds: Count, unpricedSeconds: Count }),
  /** `used` is in the budget's own unit, for its current period. */
  budget: Type.Optional(Type.Object({ limit: Budget, used: Type.Number() })),
  /** What its volumes cost per month, as far as their prices are known. */
  volumes: Type.Array(Price),
  /** Present while an agent with machines is offline: the time of its last report. */
  staleSince: Type.Optional(Timestamp),
})
export type ClusterSpending = Static<typeof ClusterSpending>

/** `GET /clusters/{id}/overview`: a cluster's health, login, jobs, costs and machines. */
export const ClusterOverview = Type.Object({
  clusterId: ClusterId,
  name: Type.String({ description: 'OWNER/NAME for a cluster that you co-administer' }),
  status: Type.Omit(ClusterStatus, ['machines', 'services']),
  /** Whether it has machines, or is deployed and may get some. */
  isActive: Type.Boolean(),
  /** Absent until a machine of a fixed service has joined. */
  login: Type.Optional(
    Type.Object({
      command: Type.String(),
      machine: Type.String(),
      /** Why the command may not work, in one sentence. */
      caveat: Type.Optional(Type.String()),
    }),
  ),
  hasQueue: Type.Boolean(),
  /** Absent until the queue has reported. `staleSince` is present if these numbers are no longer updated. */
  jobs: Type.Optional(
    Type.Object({ ...JobCounts.properties, ...JobDetails.properties, staleSince: Type.Optional(Timestamp) }),
  ),
  spending: ClusterSpending,
  /** In definition order. */
  clouds: Type.Array(CloudOverview),
  /** The worst path between each two clouds. Empty without an overlay network. */
  paths: Type.Array(
    Type.Object({ from: Type.String(), to: Type.String(), path: NetworkPath, description: Type.String() }),
  ),
  /** Empty while the coordinator is not a member of the cluster's mesh. */
  meshLinks: Type.Optional(Type.Array(MeshLink)),
})
export type ClusterOverview = Static<typeof ClusterOverview>
