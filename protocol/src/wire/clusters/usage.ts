import { type Static, Type } from 'typebox'
import { MAX_MESSAGE_LENGTH, Timestamp } from '../common.ts'
import { Price } from './clouds.ts'
import { ClusterLabel } from './clusters.ts'

const Count = Type.Integer({ minimum: 0, maximum: 1_000_000 })

/** The desired and actual machine counts of a cluster in one cloud. */
export const ClusterUse = Type.Object({
  /** Machines that pending jobs would fill, cluster-wide. Absent without a queue. */
  demand: Type.Optional(Count),
  desired: Count,
  /** Machines that have joined and are not being removed. */
  running: Count,
  /** Machines that are finishing their jobs before deletion. */
  draining: Count,
  /** Total hourly price of all existing machines, one entry per currency. */
  hourly: Type.Array(Price, { maxItems: 8 }),
})
export type ClusterUse = Static<typeof ClusterUse>

/** A point in the usage history, valid until the next one. */
export const UsagePoint = Type.Object({
  at: Timestamp,
  /** Absent if the agent was unreachable from this time on. */
  use: Type.Optional(ClusterUse),
  /** Why the desired count changed at this time. */
  why: Type.Optional(Type.String({ maxLength: MAX_MESSAGE_LENGTH })),
})
export type UsagePoint = Static<typeof UsagePoint>

/** The history of one cloud: `GET /clusters/{id}/history?hours=24`. The first point may predate the requested range. */
export const CloudHistory = Type.Object({ cloud: ClusterLabel, points: Type.Array(UsagePoint) })
export type CloudHistory = Static<typeof CloudHistory>

/** Maximum range of a history query: one week. */
export const MAX_HISTORY_HOURS = 168
