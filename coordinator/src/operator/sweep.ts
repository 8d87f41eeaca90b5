import { DAY_MS, HOUR_MS } from '@muster/protocol/time/units.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { repeat } from '@muster/runtime/time/repeat.ts'
import { FAMILIAR_MS } from '../accounts/familiar-places.ts'
import { endLapsedOperators } from '../administration/operators.ts'
import { noteSilentClouds } from '../clouds/note-silent.ts'
import { endOverdueClusters } from '../clusters/deployment/end-overdue.ts'
import { IDEMPOTENCY_KEPT_MS } from '../http/idempotency.ts'
import { ANSWERS_KEPT_MS } from '../orders/delivery.ts'
import { closeOrders } from '../orders/issue.ts'
import { endOverdue } from '../pairing/expiry.ts'
import type { Parts } from '../parts.ts'
import { GROUP_PROOF_MS } from '../store/provider-groups.ts'

const INTERVAL_MS = 30_000
/** Pairings settled in one transaction. */
const BATCH = 100

/** Writes down what the clock has ended and deletes what is no longer needed. Requests do not depend on it. */
export async function sweep(parts: Parts): Promise<void> {
  const { store, clock, limits } = parts
  const now = clock.now()
  for (;;) {
    const settled = await store.write(async (tx) => {
      const overdue = await tx.pairings.overdue(now, BATCH)
      for (const pairing of overdue) await endOverdue(parts, tx, pairing)
      return overdue.length
    })
    if (settled < BATCH) break
  }
  await noteSilentClouds(parts)
  await endOverdueClusters(parts)
  await store.write(async (tx) => {
    await tx.pairings.deleteEnded('completed', now)
    await tx.pairings.deleteEnded('burned', now - HOUR_MS)
    await tx.pairings.deleteEnded('expired', now - HOUR_MS)
    await closeOrders(tx, await tx.orders.expire(now, now + ANSWERS_KEPT_MS))
    await tx.orders.deleteEnded(now)
    // There may be thousands of orders in a day; nobody repeats one after so long.
    await tx.replies.deleteBefore(now - ANSWERS_KEPT_MS, 'POST /api/v2/orders')
    await tx.deployments.removeAbandoned()
    await tx.questions.deleteExpired(now)
    await tx.sessions.deleteExpired(now)
    await tx.apiTokens.deleteExpired(now - 30 * DAY_MS)
    await tx.devices.deleteExpired(now)
    await tx.invitations.deleteExpired(now)
    await tx.tries.deleteBefore(now - DAY_MS)
    await tx.familiar.deleteBefore(now - FAMILIAR_MS)
    await endLapsedOperators(tx, now)
    await tx.providerGroups.deleteBefore(now - GROUP_PROOF_MS)
    await tx.machineAccess.deleteRequestsBefore(now - GROUP_PROOF_MS)
    await tx.replies.deleteBefore(now - IDEMPOTENCY_KEPT_MS)
    await tx.events.prune(now - limits.eventRetentionMs)
  })
}

/** The sweep as a part of the daemon; a failed round is logged and the next one tries again. */
export function createSweeper(
  task: () => Promise<void>,
  deps: { readonly clock: Clock; readonly random: Random; readonly log: Log },
): Service {
  return {
    name: 'sweeper',
    async run({ signal, ready }) {
      ready()
      const round = async () => {
        await task().catch((error: unknown) => deps.log.error({ error }, 'sweep failed'))
      }
      await repeat(round, { everyMs: INTERVAL_MS, jitter: 0.2, signal, clock: deps.clock, random: deps.random })
    },
  }
}
