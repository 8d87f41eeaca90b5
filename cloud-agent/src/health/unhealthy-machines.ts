import { backoffMs } from '@muster/protocol/time/backoff.ts'
import { type Stretchable, stretched } from '@muster/protocol/time/timeout-factor.ts'
import { HOUR_MS, MINUTE_MS } from '@muster/protocol/time/units.ts'
import { Type } from 'typebox'
import { defineEntry } from '../journal/entries.ts'
import type { Journal } from '../journal/journal.ts'
import type { InstanceRecord } from '../lifecycle/instance-record.ts'

/** How long a stateless machine must fail its probe before it is replaced. Services need time to restart. */
export const UNHEALTHY_TIMEOUT_MS = 5 * MINUTE_MS
/** Bounds of the wait between two replacements in one service. It doubles, because the service itself may be broken. */
const BACKOFF_BASE_MS = 10 * MINUTE_MS
const BACKOFF_MAX_MS = 6 * HOUR_MS
/** A service without a replacement for this long starts again with the shortest wait. */
const BACKOFF_RESET_MS = 2 * BACKOFF_MAX_MS

/** The recent replacements in each service, by cluster and service. `at` is the time of the last one. */
const REPLACEMENTS = defineEntry(
  'unhealthy replacements',
  Type.Record(Type.String(), Type.Object({ count: Type.Number(), at: Type.Number() })),
)

/**
 * Chooses the unhealthy machines to replace: one per service at a time, with exponential backoff. The backoff is kept
 * in the journal.
 *
 * @returns a function that takes all machines that fail their probe now, and the time in epoch milliseconds
 */
export function createUnhealthyWatch(journal: Pick<Journal, 'getEntry' | 'setEntry'>, clock: Stretchable = {}) {
  let failingSince = new Map<string, number>()
  let replacements = REPLACEMENTS.get(journal) ?? {}
  return (failing: readonly InstanceRecord[], now: number): readonly InstanceRecord[] => {
    failingSince = new Map(failing.map(({ name }) => [name, failingSince.get(name) ?? now]))
    const chosen: InstanceRecord[] = []
    for (const record of failing) {
      if (now - (failingSince.get(record.name) ?? now) < stretched(clock, UNHEALTHY_TIMEOUT_MS)) continue
      const key = `${record.cluster} ${record.slot.service}`
      const last = replacements[key]
      if (last !== undefined && now - last.at < backoffMs(last.count - 1, BACKOFF_BASE_MS, BACKOFF_MAX_MS)) continue
      const recent = Object.fromEntries(
        Object.entries(replacements).filter(([, { at }]) => now - at < BACKOFF_RESET_MS),
      )
      replacements = { ...recent, [key]: { count: (recent[key]?.count ?? 0) + 1, at: now } }
      REPLACEMENTS.set(journal, replacements)
      chosen.push(record)
    }
    return chosen
  }
}
