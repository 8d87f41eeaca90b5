import { isDeepStrictEqual } from 'node:util'
import { HOUR_MS, MINUTE_MS } from '@muster/protocol/time/units.ts'
import { MAX_MESSAGE_LENGTH } from '@muster/protocol/wire/common.ts'
import type { CloudHistory } from '@muster/protocol/wire/usage.ts'
import { isCloudOnline } from '../../clouds/present.ts'
import type { StoredCloud } from '../../store/clouds.ts'
import type { StoredUse } from '../../store/cluster-history.ts'
import type { ClusterNews, StoredDeployedCloud } from '../../store/deployed-clouds.ts'
import type { Repositories } from '../../store/repositories.ts'
import type { Transaction } from '../../store/store.ts'
import { wireTime } from '../../wire-time.ts'

/** More points than a screen has room for. */
const MAX_POINTS = 300

/** What an agent tells of a cluster, and since when nothing was heard of it; undefined when it has answered all the time. */
interface HeardUse {
  readonly report: ClusterNews
  readonly now: number
  readonly silentSince: number | undefined
}

/** Takes down how many machines there are now, if that is news or the agent was silent. @param part - before the report */
export async function noteUse(
  tx: Transaction,
  part: StoredDeployedCloud,
  { report, now, silentSince }: HeardUse,
): Promise<void> {
  const { clusterId, name, report: before } = part
  const { use } = report
  const isNews = silentSince !== undefined || !isDeepStrictEqual(before.use, use)
  if (use === undefined || !isNews || (await tx.clusters.byId(clusterId)) === undefined) return
  if (silentSince !== undefined && before.use !== undefined) {
    // What was told in the last minute stays.
    await tx.clusterHistory.add(clusterId, name, silentSince + MINUTE_MS, {})
  }
  const why = use.desired === before.use?.desired ? await whyInMinute(tx, part, now) : whyChanged(before, report)
  await tx.clusterHistory.add(clusterId, name, now, { use, ...(why === undefined ? {} : { why }) })
}

/** A point replaces the one of its minute, and machines come within seconds of the decision for them: its reason must stay. */
async function whyInMinute(tx: Transaction, part: StoredDeployedCloud, now: number): Promise<string | undefined> {
  const last = await tx.clusterHistory.since(part.clusterId, now)
  return last.find(({ cloud, at }) => cloud === part.name && at === now - (now % MINUTE_MS))?.point.why
}

/** How many machines a cluster had and wanted in each cloud. @param now - epoch ms */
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

/** Since when the agent of a cloud is silent; undefined while it answers. */
export function silentSince(cloud: StoredCloud | undefined, now: number): number | undefined {
  return cloud === undefined || isCloudOnline(cloud, now) ? undefined : cloud.agent?.seenAt
}

/** The last point of each step, with the last reason in it. */
function thinOut(all: readonly StoredUse[], stepMs: number): readonly StoredUse[] {
  const steps = Map.groupBy(all, ({ at }) => Math.floor(at / stepMs))
  return Array.from(steps.values(), (same) => {
    const why = same.findLast(({ point }) => point.why !== undefined)?.point.why
    const last = same.at(-1)
    return last === undefined ? [] : [{ ...last, point: { ...last.point, ...(why === undefined ? {} : { why }) } }]
  }).flat()
}

function whyChanged(before: ClusterNews, { needed = [], phase }: ClusterNews): string {
  const changed = needed.flatMap(({ service, count, why }) => {
    const former = before.needed?.find((one) => one.service === service)?.count ?? 0
    return former === count ? [] : [`${service} ${former} → ${count}: ${why.join('; ')}`]
  })
  const opened = phase === undefined || phase.why === before.phase?.why ? [] : [phase.why]
  return ([...opened, ...changed].join('; ') || 'the cluster was changed by its owner').slice(0, MAX_MESSAGE_LENGTH)
}
