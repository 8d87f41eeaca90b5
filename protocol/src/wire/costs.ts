import { type Static, Type } from 'typebox'
import { Price } from './clouds.ts'
import { ClusterId, ClusterLabel } from './clusters.ts'

/** A day in UTC, such as `2026-01-31`. */
export const Day = Type.String({
  pattern: '^\\d{4}-(0[1-9]|1[0-2])-(0[1-9]|[12]\\d|3[01])$',
  description: 'a day such as 2026-01-31',
})

/** Days that cloud agents count; the coordinator keeps more. */
export const MAX_COSTED_DAYS = 62

const Seconds = Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER })

/** What the machines of one service took on one day in one cloud, all of them together. */
export const ServiceCosts = Type.Object({
  service: ClusterLabel,
  /** From the request for a machine until it is gone, as clouds count. */
  seconds: Seconds,
  /** The part of it in which a worker had no job; known for clusters with a queue. */
  idleSeconds: Seconds,
  /** The part of it whose price is not known. */
  unpricedSeconds: Seconds,
  /** One for each currency; they are never converted. */
  money: Type.Array(Price, { maxItems: 8 }),
})
export type ServiceCosts = Static<typeof ServiceCosts>

/** One day of a cluster in one cloud. */
export const DayCosts = Type.Object({ day: Day, services: Type.Array(ServiceCosts, { maxItems: 64 }) })
export type DayCosts = Static<typeof DayCosts>

/** The same, as an agent tells it. A later word about a day replaces the one before. */
export const ClusterDayCosts = Type.Object({ cluster: ClusterId, ...DayCosts.properties })
export type ClusterDayCosts = Static<typeof ClusterDayCosts>

/** The same, as people read it: `GET /clusters/{id}/costs?since=DAY`, oldest first. */
export const CloudDayCosts = Type.Object({ cloud: ClusterLabel, ...DayCosts.properties })
export type CloudDayCosts = Static<typeof CloudDayCosts>
