import { MINUTE_MS } from '@muster/protocol/time/units.ts'
import { yieldToEventLoop } from '@muster/runtime/async/yield-to-event-loop.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import { repeat } from '@muster/runtime/time/repeat.ts'
import type { Parts } from '../parts.ts'
import type { StoredChannel } from '../store/accounts/notification-channels.ts'
import { deliver } from './deliver.ts'
import { evaluateAccount } from './evaluate.ts'

/** Evaluates alerts and empties the outboxes. Every replica runs one. */
export interface Notifier extends Service {
  /** Evaluates all accounts and starts the deliveries that are due, without waiting for them. */
  round(): Promise<void>
  /** Resolves when the deliveries in progress have ended. */
  idle(): Promise<void>
}

declare module 'fastify' {
  interface FastifyInstance {
    readonly notifier: Notifier
  }
}

const INTERVAL_MS = 10_000
/** Maximum concurrent deliveries. One account can occupy only as many as it has channels. */
const MAX_SENDING = 200
/**
 * Minutes from the start of each attempt to the next; after the last, the message is dropped. Each exceeds the delivery
 * timeout, so it is also the lease that keeps other replicas from sending the same message.
 */
const RETRY_MINUTES = [1, 2, 5, 10, 30, 60, 60, 60, 60, 60, 60, 1]

/** Creates the notifier. Failures are logged, and the next round retries. */
export function createNotifier(parts: Parts): Notifier {
  const { store, clock, random, log } = parts
  const sending = new Set<Promise<void>>()
  const logFailure = (error: unknown) => log.error({ error }, 'processing notifications failed')

  async function round(): Promise<void> {
    for (const accountId of await store.read.notificationChannels.activeAccounts()) {
      if (parts.stopping.aborted) return
      await evaluateAccount(parts, accountId).catch(logFailure)
      await yieldToEventLoop()
    }
    for (const id of await store.read.notificationChannels.due(clock.now(), MAX_SENDING - sending.size)) {
      const channel = await claim(parts, id)
      if (channel === undefined) continue
      const task = send(parts, channel)
        .catch(logFailure)
        .finally(() => sending.delete(task))
      sending.add(task)
    }
  }

  async function idle(): Promise<void> {
    await Promise.all(sending)
  }

  return {
    name: 'notifier',
    round,
    idle,
    async run({ signal, ready }) {
      ready()
      // The HTTP server starts later, and links need its address.
      await clock.sleep(INTERVAL_MS, signal).catch(() => undefined)
      await repeat(() => round().catch(logFailure), { intervalMs: INTERVAL_MS, jitter: 0.2, signal, clock, random })
      await idle()
    },
  }
}

/** Schedules the retry before the attempt is made, so that a crash needs no recovery. @returns undefined if not due */
function claim({ store, clock }: Parts, id: string): Promise<StoredChannel | undefined> {
  return store.write(async ({ notificationChannels }) => {
    const now = clock.now()
    const channel = await notificationChannels.byId(id)
    if (channel?.outbox === undefined || channel.outbox.dueAt > now) return undefined
    const { message, attempts } = channel.outbox
    const minutes = RETRY_MINUTES[attempts]
    if (minutes === undefined) {
      await notificationChannels.update({ ...channel, outbox: undefined, droppedAt: now })
      return undefined
    }
    const outbox = { message, attempts: attempts + 1, dueAt: now + minutes * MINUTE_MS }
    await notificationChannels.update({ ...channel, outbox })
    return channel
  })
}

async function send(parts: Parts, claimed: StoredChannel): Promise<void> {
  const message = claimed.outbox?.message
  if (message === undefined) return
  const lastAttempt = await deliver(parts, claimed, message)
  const isDelivered = lastAttempt.error === undefined
  // A shutdown is not the channel's failure.
  if (!isDelivered && parts.stopping.aborted) return
  await parts.store.write(async ({ notificationChannels }) => {
    const channel = await notificationChannels.byId(claimed.id)
    if (channel?.outbox?.message.id !== message.id) return
    await notificationChannels.update({ ...channel, lastAttempt, outbox: isDelivered ? undefined : channel.outbox })
  })
}
