import { DAY_MS, HOUR_MS } from '@muster/protocol/time/units.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { repeat } from '@muster/runtime/time/repeat.ts'
import { KNOWN_LOCATION_TTL_MS } from '../accounts/known-locations.ts'
import { endLapsedOperators } from '../administration/operators.ts'
import { detectOfflineClouds } from '../clouds/detect-offline.ts'
import { endOverdueClusters } from '../clusters/deployment/end-overdue.ts'
import { IDEMPOTENCY_TTL_MS } from '../http/idempotency.ts'
import { RESPONSE_RETENTION_MS } from '../orders/delivery.ts'
import { closeOrders } from '../orders/issue.ts'
import { endOverdue } from '../pairing/expiry.ts'
import type { Parts } from '../parts.ts'
import { GROUP_PROOF_MS } from '../store/accounts/provider-groups.ts'

/** Also how late an open page learns that a cloud agent is offline. */
const INTERVAL_MS = 10_000
/** Pairings expired per transaction. */
const BATCH = 100

/** Applies expirations and deletes data that is no longer needed. Request handling does not depend on it. */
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
  await detectOfflineClouds(parts)
  await endOverdueClusters(parts)
  await store.write(async (tx) => {
    await tx.pairings.deleteEnded('completed', now)
    await tx.pairings.deleteEnded('burned', now - HOUR_MS)
    await tx.pairings.deleteEnded('expired', now - HOUR_MS)
    await closeOrders(tx, await tx.orders.expire(now, now + RESPONSE_RETENTION_MS))
    await tx.orders.deleteEnded(now)
    // There can be thousands of orders a day, and none is retried this late.
    await tx.replies.deleteBefore(now - RESPONSE_RETENTION_MS, 'POST /api/v2/orders')
    await tx.deployments.removeAbandoned()
    await tx.consoleRequests.deleteExpired(now)
    await tx.sessions.deleteExpired(now)
    await tx.apiTokens.deleteExpired(now - 30 * DAY_MS)
    await tx.devices.deleteExpired(now)
    await tx.invitations.deleteExpired(now)
    await tx.tries.deleteBefore(now - DAY_MS)
    await tx.knownLocations.deleteBefore(now - KNOWN_LOCATION_TTL_MS)
    await endLapsedOperators(tx, now)
    await tx.providerGroups.deleteBefore(now - GROUP_PROOF_MS)
    await tx.replies.deleteBefore(now - IDEMPOTENCY_TTL_MS)
    await tx.events.prune(now - limits.eventRetentionMs)
  })
}

/** Runs the sweep periodically. A failed round is logged, and the next round retries. */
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
      await repeat(round, { intervalMs: INTERVAL_MS, jitter: 0.2, signal, clock: deps.clock, random: deps.random })
    },
  }
}
