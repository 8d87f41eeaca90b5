import { type Boot, bootLimitMs, withBoot } from '@muster/clusters/autoscaler/boot-limit.ts'
import type { Journal } from '../journal/journal.ts'
import type { PlaceChange } from '../places/ledger.ts'

const FACT = 'boot-times'

/** How long machines need here from the request until they join. */
export interface BootTimes {
  learn(change: PlaceChange, now: number): void
  /** See `bootLimitMs`. */
  limitMs(): number
}

/** Boot times that outlive the agent. */
export function createBootTimes(journal: Pick<Journal, 'factOf' | 'saveFact'>): BootTimes {
  const kept = journal.factOf(FACT)
  const former = Array.isArray(kept) ? kept.filter((value) => typeof value === 'number') : []
  let seen: readonly Boot[] = former.map((ms) => ({ order: 0, ms }))
  let limitMs = bootLimitMs(former)
  return {
    learn({ before, after }, now) {
      // One that was found without the journal has joined long ago.
      const hasJoined = before === undefined || before.phase === 'joined' || before.phase === 'draining'
      if (after.phase !== 'joined' || after.askedAt === undefined || hasJoined) return
      seen = withBoot(seen, { order: after.askedAt, ms: now - after.askedAt })
      const times = seen.map(({ ms }) => ms)
      const next = bootLimitMs(times)
      // Thousands of machines may join within minutes, and nearly all change nothing.
      if (next !== limitMs) journal.saveFact(FACT, times)
      limitMs = next
    },
    limitMs: () => limitMs,
  }
}
