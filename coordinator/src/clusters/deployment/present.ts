import type { CloudEnding, DeployedCloud, Deployment } from '@muster/protocol/wire/clusters/deployments.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { isCloudOnline } from '../../clouds/present.ts'
import type { StoredCloud } from '../../store/clouds/clouds.ts'
import type { StoredDeployedCloud } from '../../store/clusters/deployed-clouds.ts'
import type { Repositories } from '../../store/repositories.ts'
import { wireTime } from '../../wire-time.ts'
import { withoutGone } from './change.ts'
import { isGone } from './settle.ts'

/**
 * Returns a cluster's deployment with the agents' latest reports; undefined if it was never deployed.
 *
 * @param now - epoch ms
 */
export async function readDeployment(
  read: Repositories,
  clusterId: string,
  now: number,
): Promise<Deployment | undefined> {
  const deployment = await readMachines(read, clusterId, now)
  if (deployment === undefined) return undefined
  const bundle = await read.deployments.bundle(clusterId)
  return { ...deployment, ...(bundle === null ? {} : { bundle }) }
}

/** Like `readDeployment`, but without the large context bundle. */
export async function readMachines(
  read: Repositories,
  clusterId: string,
  now: number,
): Promise<Omit<Deployment, 'bundle'> | undefined> {
  const deployment = await read.deployments.find(clusterId)
  if (deployment === undefined) return undefined
  const { revision, state, definitionVersion, changedAt, machines, drained, pausedAt, leaving, destination } =
    deployment
  const clouds = new Map((await read.clouds.ofCluster(clusterId)).map((cloud) => [cloud.id, cloud]))
  const served = await read.deployedClouds.ofCluster(clusterId)
  return {
    revision,
    state,
    definitionVersion,
    changedAt: wireTime(changedAt),
    machines: [...machines],
    drained: withoutGone(drained, served),
    ...(pausedAt === null || state !== 'running' ? {} : { isPaused: true }),
    ...(leaving.length === 0 || state !== 'running' ? {} : { leaving: [...leaving] }),
    ...(destination === null || state !== 'running' ? {} : { destination }),
    clouds: served.map((part) => presentPart(part, revision, clouds.get(part.cloudId), now)),
  }
}

function presentPart(
  part: StoredDeployedCloud,
  revision: number,
  cloud: StoredCloud | undefined,
  now: number,
): DeployedCloud {
  const { name, cloudId, peer, reportedRevision, report } = part
  const agent = cloud?.agent ?? undefined
  const isReplaced = agent?.peer !== peer
  const problem = isReplaced
    ? 'The agent that the cluster trusts no longer serves this cloud. Deploy again, or delete the cluster with --forget CLOUD.'
    : report.problem
  return {
    name,
    cloudId,
    isOnline: cloud !== undefined && !isReplaced && isCloudOnline(cloud, now),
    ...(agent === undefined ? {} : { seenAt: wireTime(agent.seenAt) }),
    ...(reportedRevision === null ? {} : { revision: reportedRevision }),
    machines: [...report.machines],
    ...(report.needed === undefined ? {} : { needed: [...report.needed] }),
    ...withoutUndefined({ phase: report.phase, problem, conditions: report.conditions }),
    ...(part.state === 'serving' ? {} : { ending: endingOf(part, revision) }),
  }
}

function endingOf(part: StoredDeployedCloud, revision: number): CloudEnding {
  if (part.state === 'forgotten') return 'written-off'
  return isGone(part, part.farewellRevision ?? revision) ? 'gone' : 'waiting'
}
