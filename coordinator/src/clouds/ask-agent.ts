import { MAX_CONSOLE_REQUESTS } from '@muster/protocol/wire/cloud-agents.ts'
import type { ConsoleRequest, PendingConsoleRequest, SealedConsole } from '@muster/protocol/wire/consoles.ts'
import { ApiError, notFound } from '../http/api-error.ts'
import { type Look, untilNews } from '../http/long-poll.ts'
import type { Parts } from '../parts.ts'
import type { StoredCluster } from '../store/clusters.ts'
import type { Transaction } from '../store/store.ts'
import { cloudTopic, questionTopic } from '../topics.ts'
import { isCloudOnline } from './present.ts'

/** How long somebody waits for an agent. */
const PATIENCE_MS = 10_000
/** An agent gets a question again after this time: its answer, or the exchange that brought it, may have got lost. */
const ASK_AGAIN_MS = 2_000

/**
 * Passes a signed question on to the agent of a cloud, and waits for its sealed answer: neither is understood here.
 *
 * @throws {ApiError} not-deployed - the cluster has no part in this cloud; agent-silent, slow-down
 */
export async function askAgent(
  parts: Parts,
  accountId: string,
  { id: clusterId }: Pick<StoredCluster, 'id'>,
  { cloud, request: question }: ConsoleRequest,
  signal: AbortSignal,
): Promise<SealedConsole> {
  const { store, clock, wakeups, ids } = parts
  const part = (await store.read.deployedClouds.ofCluster(clusterId)).find(({ name }) => name === cloud)
  if (part === undefined) throw new ApiError('not-deployed', `The cluster has no machines in a cloud called ${cloud}.`)
  const { cloudId, peer } = part
  const served = (await store.read.clouds.ofCluster(clusterId)).find(({ id }) => id === cloudId)
  if (served?.agent?.peer !== peer || !isCloudOnline(served, clock.now())) throw new ApiError('agent-silent')
  const id = ids('req')
  const subscription = wakeups.subscribe(questionTopic(id))
  try {
    await store.write(async (tx) => {
      const bucket = { name: `console:${accountId}`, limit: parts.limits.consolesPerAccount }
      await parts.rateLimits.check(tx, [bucket])
      await parts.rateLimits.count(tx, [bucket])
      await tx.questions.insert({ id, cloudId, request: question, expiresAt: clock.now() + PATIENCE_MS })
      tx.notify(cloudTopic(cloudId))
    })
    const look = async () => {
      const answer = await store.read.questions.answerOf(id)
      return { response: answer, isNews: answer !== undefined, nextEnd: undefined }
    }
    const { response: answer } = await untilNews(await look(), {
      clock,
      subscription,
      waitMs: PATIENCE_MS,
      signal,
      look,
    })
    if (answer === undefined) throw new ApiError('agent-silent')
    return { response: answer }
  } finally {
    subscription.close()
    // After a stop the sweep does it.
    if (!parts.stopping.aborted) await store.write((tx) => tx.questions.remove(id))
  }
}

/** Hands an agent's answer to whoever waits for it. @throws {ApiError} not-found - nobody does */
export async function takeAgentAnswer(
  tx: Transaction,
  cloudId: string,
  questionId: string,
  { response: answer }: SealedConsole,
): Promise<void> {
  if (!(await tx.questions.response(cloudId, questionId, answer))) throw notFound()
  tx.notify(questionTopic(questionId))
}

/** Whether there are questions that an agent is to get now. */
export async function lookForQuestions({ store, clock }: Parts, cloudId: string): Promise<Look> {
  const now = clock.now()
  const dueAt = (await store.read.questions.waiting(cloudId, now, MAX_CONSOLE_REQUESTS)).map((one) => one.dueAt)
  return { isNews: dueAt.some((at) => at <= now), nextEnd: dueAt.length === 0 ? undefined : Math.min(...dueAt) }
}

/** Gives an agent the questions that it is to get now. */
export async function handOverQuestions({ store, clock }: Parts, cloudId: string): Promise<PendingConsoleRequest[]> {
  const now = clock.now()
  const waiting = await store.read.questions.waiting(cloudId, now, MAX_CONSOLE_REQUESTS)
  const due = waiting
    .filter(({ dueAt }) => dueAt <= now)
    .map(({ id, request: question }) => ({ id, request: question }))
  const ids = due.map(({ id }) => id)
  if (ids.length > 0) await store.write((tx) => tx.questions.postpone(ids, now + ASK_AGAIN_MS))
  return due
}
