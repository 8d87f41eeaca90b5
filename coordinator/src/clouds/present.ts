import type { Cloud, CloudProblem, CloudReport } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import { AGENT_SILENT_AFTER_MS } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { VolumeReport } from '@muster/protocol/wire/clusters/volumes.ts'
import { MAX_MESSAGE_LENGTH } from '@muster/protocol/wire/common.ts'
import type { Caller } from '../access.ts'
import { presentSharing } from '../sharing/present.ts'
import type { StoredCloud } from '../store/clouds/clouds.ts'
import type { RefusedUpload } from '../store/clusters/refused-uploads.ts'
import type { Repositories } from '../store/repositories.ts'
import { wireTime } from '../wire-time.ts'

/** Maximum number of problems in a `CloudReport`. */
const MAX_PROBLEMS = 20

/** Whether a cloud's agent is online. @param now - epoch ms */
export function isCloudOnline({ agent }: StoredCloud, now: number): boolean {
  return agent !== null && agent.onlineSince !== null && now - agent.seenAt <= AGENT_SILENT_AFTER_MS
}

/** Converts a cloud to its owner's view. @param now - epoch ms, for the online status */
export function presentCloud(cloud: StoredCloud, now: number): Cloud {
  const { id, name, createdAt, disabledAt, agent, gateway } = cloud
  const about = {
    id,
    name,
    createdAt: wireTime(createdAt),
    isEnabled: disabledAt === null,
    ...(gateway && { gateway }),
  }
  if (agent === null) return { ...about, isEnrolled: false, isOnline: false }
  const { peer, sealing, seenAt, report } = agent
  return {
    ...about,
    isEnrolled: true,
    isOnline: isCloudOnline(cloud, now),
    seenAt: wireTime(seenAt),
    peer,
    sealing,
    ...(report === null ? {} : { report }),
  }
}

/** Converts clouds to an account's view. Shared clouds include only what is needed to use them. */
export async function presentClouds(
  read: Repositories,
  clouds: readonly StoredCloud[],
  caller: Caller,
): Promise<readonly Cloud[]> {
  const sharing = await presentSharing(read, caller, clouds)
  const viewer = await read.accounts.byId(caller.accountId)
  const unlisted = new Map<string, CloudProblem | undefined>()
  for (const { id, ownerId } of clouds) {
    if (ownerId === caller.accountId) unlisted.set(id, await findUnlistedClusters(read, id))
  }
  return clouds.flatMap((cloud) => {
    const presented = presentCloud(cloud, caller.requestedAt)
    const shared = sharing.get(cloud.id)
    if (viewer === undefined || shared === undefined) return []
    const { owner, through } = shared
    if (owner === undefined) return [withProblem(presented, unlisted.get(cloud.id))]
    const { report, gateway: _gateway, ...rest } = presented
    const names = through === undefined ? [viewer.id, viewer.login] : [through]
    const group = through === undefined ? {} : { through }
    return [
      {
        ...rest,
        owner,
        ...group,
        ...(report === undefined
          ? {}
          : { report: redactReport(names, report, ({ account }) => account === viewer.id) }),
      },
    ]
  })
}

/** Describes the clusters that a cloud's agent runs, but that no account can see on this coordinator. */
async function findUnlistedClusters(read: Repositories, cloudId: string): Promise<CloudProblem | undefined> {
  const unlisted: RefusedUpload[] = []
  for (const refused of await read.refusedUploads.ofCloud(cloudId)) {
    const isListed = (await read.deployedClouds.find(refused)) && (await read.clusters.byId(refused.clusterId))
    if (!isListed) unlisted.push(refused)
  }
  if (unlisted.length === 0) return undefined
  const lines = unlisted.map(({ clusterId, name, reason }) => `${name ?? 'unnamed'} (${clusterId}): ${reason}`)
  const subject = unlisted.length === 1 ? 'a cluster' : `${unlisted.length} clusters`
  return {
    code: 'unknown-cluster',
    message: `The agent has ${subject} that the coordinator cannot list. ${lines.join(' ')}`.slice(
      0,
      MAX_MESSAGE_LENGTH,
    ),
    hint: 'Its machines may still be running. "muster-cloud-agent instances" on the agent’s host lists them.',
    since: wireTime(Math.min(...unlisted.map(({ refusedAt }) => refusedAt))),
  }
}

function withProblem(cloud: Cloud, problem: CloudProblem | undefined): Cloud {
  const { report } = cloud
  if (problem === undefined || report === undefined) return cloud
  return { ...cloud, report: { ...report, problems: [...report.problems.slice(0, MAX_PROBLEMS - 1), problem] } }
}

/** Redacts a report for a guest: provider messages can reveal the cloud account, and other users are private. */
export function redactReport(
  names: readonly string[],
  { account: _account, access: _access, problems: problem, users = [], volumes = [], ...rest }: CloudReport,
  isVisible: (volume: VolumeReport) => boolean,
): CloudReport {
  const message = 'The cloud agent has a problem. Only the cloud’s owner can see the details.'
  const visible = volumes.filter(isVisible)
  return {
    ...rest,
    ...(visible.length === 0 ? {} : { volumes: visible }),
    problems: problem.slice(0, 1).map(({ code, since }) => ({ code, since, message })),
    users: users.filter(({ account }) => names.includes(account)),
  }
}
