import type { ScaleState } from '@muster/protocol/wire/clusters/scaling.ts'
import type { Flavor, Quota } from '../cloud/cloud.ts'
import { type InstanceRecord, mayExist } from '../lifecycle/instance-record.ts'
import type { ClusterUser } from '../lifecycle/limits.ts'
import { NOTHING_USED, type Usage } from '../lifecycle/usage.ts'

/** The quota available to one service. */
export interface ServiceQuota {
  /** The remaining quota under each applicable limit. */
  readonly quotas: readonly (Quota | undefined)[]
  readonly flavor: Pick<Flavor, 'cpus' | 'memoryMiB'> | undefined
  /** Whether the cloud is rejecting launches for lack of quota or capacity. */
  readonly isFull: boolean
}

/** The largest count that the wire format allows. */
const MAX_REPORTED = 100_000

/**
 * How many machines of a service can run here at once, for sizing multi-node jobs.
 *
 * @param records - the service's records
 */
export function maxInstancesOf(
  records: readonly InstanceRecord[],
  { quotas, flavor, isFull }: ServiceQuota,
): Pick<ScaleState, 'maxCount' | 'countWhenFull'> {
  const fitting = (left = Number.POSITIVE_INFINITY, each = 0) => (each > 0 ? left / each : Number.POSITIVE_INFINITY)
  const moreIn = (quota: Quota | undefined) =>
    Math.min(
      fitting(quota?.instances, 1),
      fitting(quota?.cpus, flavor?.cpus),
      fitting(quota?.memoryMiB, flavor?.memoryMiB),
    )
  const more = Math.max(0, Math.floor(Math.min(...quotas.map(moreIn))))
  if (more === Number.POSITIVE_INFINITY && !isFull) return {}
  // Exclude machines being deleted, because the cloud may already have returned their quota.
  const there = records.filter((record) => mayExist(record) && record.phase !== 'deleting')
  return {
    ...(Number.isFinite(more) ? { maxCount: Math.min(MAX_REPORTED, there.length + more) } : {}),
    ...(isFull
      ? { countWhenFull: records.filter(({ instance, peer }) => (instance ?? peer) !== undefined).length }
      : {}),
  }
}

/** An account's remaining quota in a shared cloud. Undefined if it has no per-user limits, which is the usual case. */
export function quotaOfUser({ account, allowance }: ClusterUser, usage: () => Usage): Quota | undefined {
  const { machines, cpus, memoryMiB } = allowance ?? {}
  if ((machines ?? cpus ?? memoryMiB) === undefined) return undefined
  const used = usage().accounts.get(account) ?? NOTHING_USED
  const left = (allowed: number | undefined, taken: number) => (allowed === undefined ? undefined : allowed - taken)
  return {
    instances: left(machines, used.machines),
    cpus: left(cpus, used.cpus),
    memoryMiB: left(memoryMiB, used.memoryMiB),
  }
}
