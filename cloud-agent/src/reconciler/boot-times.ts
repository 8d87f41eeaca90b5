import { addBootSample, type Boot, bootTimeoutMs } from '@muster/clusters/autoscaler/boot-timeout.ts'
import { Type } from 'typebox'
import { defineEntry } from '../journal/entries.ts'
import type { Journal } from '../journal/journal.ts'
import type { RecordChange } from '../lifecycle/state-types.ts'

const BOOT_TIMES = defineEntry('boot-times', Type.Array(Type.Unknown()), { isCache: true })

/** Derives the boot timeout from how long recent machines took from request to join. */
export interface BootTimes {
  observe(change: RecordChange, now: number): void
  /** The current boot timeout in milliseconds. */
  timeoutMs(): number
}

/** Loads the boot times from the journal, so that they survive a restart. */
export function createBootTimes(journal: Pick<Journal, 'getEntry' | 'setEntry'>, minMs?: number): BootTimes {
  const previous = (BOOT_TIMES.get(journal) ?? []).filter((value) => typeof value === 'number')
  let boots: readonly Boot[] = previous.map((ms) => ({ sequence: 0, ms }))
  let timeoutMs = bootTimeoutMs(previous, minMs)
  return {
    observe({ before, after }, now) {
      // Skip adopted machines, which joined long ago.
      const wasMember = before === undefined || before.phase === 'joined' || before.phase === 'draining'
      if (after.phase !== 'joined' || after.requestedAt === undefined || wasMember) return
      boots = addBootSample(boots, { sequence: after.requestedAt, ms: now - after.requestedAt })
      const times = boots.map(({ ms }) => ms)
      const next = bootTimeoutMs(times, minMs)
      // Write only when the timeout changes, because thousands of machines may join within minutes.
      if (next !== timeoutMs) BOOT_TIMES.set(journal, times)
      timeoutMs = next
    },
    timeoutMs: () => timeoutMs,
  }
}
