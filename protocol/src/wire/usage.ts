import { type Static, Type } from 'typebox'
import { Price } from './clouds.ts'
import { ClusterLabel } from './clusters.ts'
import { Timestamp } from './common.ts'

const Count = Type.Integer({ minimum: 0, maximum: 1_000_000 })

/** How many machines a cluster has in one cloud, and wants. */
export const ClusterUse = Type.Object({
  /** Machines that waiting jobs would fill, in the whole cluster. Left out where no queue tells it. */
  demand: Type.Optional(Count),
  wanted: Count,
  /** They have joined, and are to stay. */
  running: Count,
  /** They finish what runs, and go. */
  draining: Count,
  /** Of all that exist at the cloud, for one hour; one for each currency. */
  hourly: Type.Array(Price, { maxItems: 8 }),
})
export type ClusterUse = Static<typeof ClusterUse>

/** It holds until the next point. */
export const UsagePoint = Type.Object({
  at: Timestamp,
  /** Left out when the agent was silent from here on. */
  use: Type.Optional(ClusterUse),
  /** Why another number of machines is wanted from here on. */
  why: Type.Optional(Type.String({ maxLength: 1000 })),
})
export type UsagePoint = Static<typeof UsagePoint>

/** One cloud of a cluster: `GET /clusters/{id}/history?hours=24`. The first point may be older. */
export const CloudHistory = Type.Object({ cloud: ClusterLabel, points: Type.Array(UsagePoint) })
export type CloudHistory = Static<typeof CloudHistory>

/** A week. */
export const MAX_HISTORY_HOURS = 168
