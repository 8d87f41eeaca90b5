import { isDeepStrictEqual } from 'node:util'
import { HOUR_MS, MINUTE_MS } from '@muster/protocol/time/units.ts'
import type { CloudHistory } from '@muster/protocol/wire/clusters/usage.ts'
import { MAX_MESSAGE_LENGTH } from '@muster/protocol/wire/common.ts'
import { isCloudOnline } from '../../clouds/present.ts'
import type { StoredCloud } from '../../store/clouds/clouds.ts'
import type { StoredUse } from '../../store/clusters/cluster-history.ts'
import type { ClusterCloudReport, StoredDeployedCloud } from '../../store/clusters/deployed-clouds.ts'
import type { Repositories } from '../../store/repositories.ts'
import type { Transaction } from '../../store/store.ts'
import { wireTime } from '../../wire-time.ts'

/** Maximum points per chart; enough for a full-width screen. */
const MAX_POINTS = 300

/** An agent's report on a cluster. `silentSince` is the start of the outage that it ends, if any. */
interface UsageReport {
  readonly report: ClusterCloudReport
  readonly now: number
  readonly silentSince: number | undefined
}

/**
 * Records the current machine counts if they changed or the agent was offline.
 *
 * @param part - the state before the report
 */
export async function recordUsage(
  tx: Transaction,
  part: StoredDeployedCloud,
  { report, now, silentSince }: UsageReport,
): Promise<void> {
  const { clusterId, name, report: before } = part
  const { use } = report
  const hasUpdate = silentSince !== undefined || !isDeepStrictEqual(before.use, use)
  if (use === undefined || !hasUpdate || (await tx.clusters.byId(clusterId)) === undefined) return
  if (silentSince !== undefined && before.use !== undefined) {
    // One minute later, so that the last reported point is not overwritten.
    await tx.clusterHistory.add(clusterId, name, silentSince + MINUTE_MS, {})
  }
  const why = use.desired === before.use?.desired ? await whyInMinute(tx, part, now) : whyChanged(before, report)
  await tx.clusterHistory.add(clusterId, name, now, { use, ...(why === undefined ? {} : { why }) })
}

/**
 * Returns the reason already stored for this minute. A new point replaces that minute's point, and machines appear
 * within seconds of the scaling decision, so the reason must be carried over.
 */
async function whyInMinute(tx: Transaction, part: StoredDeployedCloud, now: number): Promise<string | undefined> {
  const last = await tx.clusterHistory.since(part.clusterId, now)
  return last.find(({ cloud, at }) => cloud === part.name && at === now - (now % MINUTE_MS))?.point.why
}

/** Returns a cluster's actual and desired machine counts over time, per cloud. @param now - epoch ms */
export async function readHistory(
  read: Repositories,
  clusterId: string,
  hours: number,
  now: number,
): Promise<readonly CloudHistory[]> {
  const spanMs = hours * HOUR_MS
  const stored = await read.clusterHistory.since(clusterId, now - spanMs)
  const clouds = new Map((await read.clouds.ofCluster(clusterId)).map((cloud) => [cloud.id, cloud]))
  const served = await read.deployedClouds.ofCluster(clusterId)
  return Array.from(
    Map.groupBy(stored, ({ cloud }) => cloud),
    ([cloud, all]) => {
      const part = served.find(({ name }) => name === cloud)
      const points = thinOut(all, spanMs / MAX_POINTS).map(({ at, point }) => ({ at: wireTime(at), ...point }))
      const silence = part === undefined ? undefined : silentSince(clouds.get(part.cloudId), now)
      return { cloud, points: silence === undefined ? points : [...points, { at: wireTime(silence) }] }
    },
  )
}

/** Returns when a cloud's agent was last seen if it is offline, otherwise undefined. */
export function silentSince(cloud: StoredCloud | undefined, now: number): number | undefined {
  return cloud === undefined || isCloudOnline(cloud, now) ? undefined : cloud.agent?.seenAt
}

/** Downsamples to the last point and the last reason of each step. */
function thinOut(all: readonly StoredUse[], stepMs: number): readonly StoredUse[] {
  const steps = Map.groupBy(all, ({ at }) => Math.floor(at / stepMs))
  return Array.from(steps.values(), (same) => {
    const why = same.findLast(({ point }) => point.why !== undefined)?.point.why
    const last = same.at(-1)
    return last === undefined ? [] : [{ ...last, point: { ...last.point, ...(why === undefined ? {} : { why }) } }]
  }).flat()
}

function whyChanged(before: ClusterCloudReport, { needed = [], phase }: ClusterCloudReport): string {
  const changed = needed.flatMap(({ service, count, why }) => {
    const former = before.needed?.find((one) => one.service === service)?.count ?? 0
    return former === count ? [] : [`${service} ${former} → ${count}: ${why.join('; ')}`]
  })
  const opened = phase === undefined || phase.why === before.phase?.why ? [] : [phase.why]
  return ([...opened, ...changed].join('; ') || 'the owner changed the cluster').slice(0, MAX_MESSAGE_LENGTH)
}
