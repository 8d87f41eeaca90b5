import type { Cloud, CloudReport } from '@muster/protocol/wire/cloud-agents.ts'
import { MACHINE_SILENT_AFTER_MS } from '@muster/protocol/wire/machines.ts'
import type { Asker } from '../access.ts'
import { presentSharing } from '../sharing/present.ts'
import type { StoredCloud } from '../store/clouds.ts'
import type { Repositories } from '../store/repositories.ts'
import { wireTime } from '../wire-time.ts'

/** An agent that was not heard of for longer counts as offline: it keeps a request open, as machines do. */
export const AGENT_SILENT_AFTER_MS = MACHINE_SILENT_AFTER_MS

/** Whether the agent of a cloud answers. @param now - epoch ms */
export function isCloudOnline({ agent }: StoredCloud, now: number): boolean {
  return agent !== null && agent.onlineSince !== null && now - agent.seenAt <= AGENT_SILENT_AFTER_MS
}

/** A cloud as its owner sees it. @param now - epoch ms, decides whether it is online */
export function presentCloud(cloud: StoredCloud, now: number): Cloud {
  const { id, name, createdAt, disabledAt, agent } = cloud
  const about = { id, name, createdAt: wireTime(createdAt), isEnabled: disabledAt === null }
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

/** Clouds as an account sees them: of those of others, only what it needs to use them. */
export async function presentClouds(
  read: Repositories,
  clouds: readonly StoredCloud[],
  asker: Asker,
): Promise<readonly Cloud[]> {
  const sharing = await presentSharing(read, asker, clouds)
  const viewer = await read.accounts.byId(asker.accountId)
  const offers = new Map<string, number>()
  for (const { id } of clouds) {
    const access = sharing.get(id)?.right === 'own' ? await read.cloudAccess.of(id) : undefined
    if (access !== undefined) offers.set(id, access.list.version)
  }
  return clouds.flatMap((cloud) => {
    const presented = presentCloud(cloud, asker.askedAt)
    const shared = sharing.get(cloud.id)
    if (viewer === undefined || shared === undefined) return []
    const { owner, through, right } = shared
    if (owner === undefined) return [presented]
    const { report, ...rest } = presented
    const names = through === undefined ? [viewer.id, viewer.login] : [through]
    const offer = right === 'own' ? offers.get(cloud.id) : undefined
    const offered = offer === undefined ? {} : { transferVersion: offer }
    const group = through === undefined ? {} : { through }
    return [
      { ...rest, owner, ...group, ...offered, ...(report === undefined ? {} : { report: reportFor(names, report) }) },
    ]
  })
}

/** The words of a cloud may name its account, and other users are nobody's business. */
function reportFor(
  names: readonly string[],
  { account: _account, access: _access, problems: trouble, users = [], ...rest }: CloudReport,
): CloudReport {
  const message = 'Its agent cannot work as it should. The owner of the cloud sees why.'
  return {
    ...rest,
    problems: trouble.slice(0, 1).map(({ code, since }) => ({ code, since, message })),
    users: users.filter(({ account }) => names.includes(account)),
  }
}
