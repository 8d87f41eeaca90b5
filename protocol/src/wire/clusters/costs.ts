import { type Static, Type } from 'typebox'
import { Price } from './clouds.ts'
import { ClusterId, ClusterLabel } from './clusters.ts'

/** A day in UTC, such as `2026-01-31`. */
export const Day = Type.String({
  pattern: '^\\d{4}-(0[1-9]|1[0-2])-(0[1-9]|[12]\\d|3[01])$',
  description: 'a date such as 2026-01-31',
})

/** Number of days for which cloud agents keep costs. The coordinator keeps them longer. */
export const MAX_COSTED_DAYS = 62

const Seconds = Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER })

/** The total machine time and cost of one service on one day in one cloud. */
export const ServiceCosts = Type.Object({
  service: ClusterLabel,
  /** Machine time from create request to deletion, which is how clouds bill. */
  seconds: Seconds,
  /** The part of `seconds` in which workers were idle. Known only for clusters with a queue. */
  idleSeconds: Seconds,
  /** Machine time multiplied by each machine's cores. @default 0 */
  coreSeconds: Type.Optional(Seconds),
  /** The part of `coreSeconds` with no known price. */
  unpricedSeconds: Seconds,
  /** One entry per currency. Currencies are never converted. */
  money: Type.Array(Price, { maxItems: 8 }),
})
export type ServiceCosts = Static<typeof ServiceCosts>

/** A cluster's costs for one day in one cloud. */
export const DayCosts = Type.Object({ day: Day, services: Type.Array(ServiceCosts, { maxItems: 64 }) })
export type DayCosts = Static<typeof DayCosts>

/** Daily costs as reported by an agent. A later report for the same day replaces the earlier one. */
export const ClusterDayCosts = Type.Object({ cluster: ClusterId, ...DayCosts.properties })
export type ClusterDayCosts = Static<typeof ClusterDayCosts>

/** Daily costs as returned by `GET /clusters/{id}/costs?since=DAY`, oldest first. */
export const CloudDayCosts = Type.Object({ cloud: ClusterLabel, ...DayCosts.properties })
export type CloudDayCosts = Static<typeof CloudDayCosts>

/** What a cluster had cost in the month in which it was deleted and deployed again. */
export const EarlierCosts = Type.Array(CloudDayCosts, { maxItems: 2048 })
