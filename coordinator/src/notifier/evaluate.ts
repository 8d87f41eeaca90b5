import { firstDayOf } from '@muster/clusters/costs/budget.ts'
import { MINUTE_MS } from '@muster/protocol/time/units.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import { yieldToEventLoop } from '@muster/runtime/async/yield-to-event-loop.ts'
import { presentCloud } from '../clouds/present.ts'
import { readDeployment } from '../clusters/deployment/present.ts'
import { readStatus } from '../clusters/read-status.ts'
import { type Observation, observeCloud, observeCluster, observeTokens } from '../notifications/alerts.ts'
import { digestContent } from '../notifications/message.ts'
import { trackAlerts } from '../notifications/track-alerts.ts'
import type { Parts } from '../parts.ts'
import type { StoredChannel } from '../store/accounts/notification-channels.ts'
import type { StoredCluster } from '../store/clusters/clusters.ts'
import { encryptChannel } from './channel-secrets.ts'
import { createMessage, linkOrigin } from './deliver.ts'

/** Minimum time between two messages to one channel. */
const GROUP_INTERVAL_MS = 2 * MINUTE_MS
/** Maximum number of clusters that are watched for one account, including those that it co-administers. */
const MAX_CLUSTERS = 1000

/**
 * Evaluates an account's alerts, and puts the changes into the outbox of each of its channels. One transaction records
 * both the message and that its alerts are announced, so neither a crash nor another replica can queue it twice.
 */
export async function evaluateAccount(parts: Parts, accountId: string): Promise<void> {
  const { store } = parts
  const observation = await observeAccount(parts, accountId)
  const changesOf = (channels: readonly StoredChannel[]) =>
    channels.flatMap((stored) => {
      // It may have been added while there was no key.
      const channel = encryptChannel(parts, stored)
      return advance(parts, channel, observation) ?? (channel === stored ? [] : channel)
    })
  // Most rounds change nothing, and need no transaction.
  if (changesOf(await store.read.notificationChannels.ofAccount(accountId)).length === 0) return
  await store.write(async ({ notificationChannels }) => {
    for (const channel of changesOf(await notificationChannels.ofAccount(accountId))) {
      await notificationChannels.update(channel)
    }
  })
}

/** @returns undefined if the channel does not change */
function advance(parts: Parts, channel: StoredChannel, observation: Observation): StoredChannel | undefined {
  if (!channel.isConfirmed) return undefined
  const now = parts.clock.now()
  const canSend = channel.outbox === undefined && Math.abs(now - (channel.queuedAt ?? 0)) >= GROUP_INTERVAL_MS
  const { tracked, digest } = trackAlerts(channel.tracked, observation, { now, canSend })
  if (digest === undefined) {
    return JSON.stringify(tracked) === JSON.stringify(channel.tracked) ? undefined : { ...channel, tracked }
  }
  const message = createMessage(parts, digestContent(digest, linkOrigin(parts)))
  return { ...channel, tracked, queuedAt: now, outbox: { message, attempts: 0, dueAt: now } }
}

/** Derives the current alerts of an account's clouds, tokens and clusters. */
export async function observeAccount(parts: Parts, accountId: string): Promise<Observation> {
  const { read } = parts.store
  const clouds = await read.clouds.ofOwner(accountId)
  const all = clouds.map((cloud) => observeCloud(presentCloud(cloud, parts.clock.now())))
  all.push(
    observeTokens(await read.apiTokens.list(accountId, { limit: parts.limits.tokensPerAccount }), parts.clock.now()),
  )
  for (const cluster of await read.clusters.listAdministered(accountId, { limit: MAX_CLUSTERS })) {
    all.push(await readClusterAlerts(parts, cluster, accountId))
    // SQLite's reads are synchronous, so requests would otherwise wait for the whole round.
    await yieldToEventLoop()
  }
  return { alerts: all.flatMap(({ alerts }) => alerts), undecided: all.flatMap(({ undecided }) => undecided) }
}

async function readClusterAlerts(parts: Parts, cluster: StoredCluster, accountId: string): Promise<Observation> {
  const { read } = parts.store
  const { id, ownerId } = cluster
  const now = parts.clock.now()
  const deployment = await readDeployment(read, id, now)
  const status = await readStatus(parts, cluster, { accountId }, deployment)
  if (status === undefined) return { alerts: [], undecided: [] }
  const budget = (await read.clusters.activeDefinition(id))?.content.budget
  const costs = budget === undefined ? [] : await read.clusterCosts.since(id, firstDayOf(budget, now))
  const owner = ownerId === accountId ? undefined : (await read.accounts.byId(ownerId))?.login
  const name = referenceOf({ owner, name: cluster.name })
  return observeCluster({ id, name, status, deployment, budget, costs, now })
}
