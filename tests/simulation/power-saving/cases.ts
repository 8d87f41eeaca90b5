import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { TRACES } from '../scaling/traces.ts'
import type { Setting } from './nodes.ts'

/** The traces that are compared, each with the cluster's `max`. The default is 20. */
export const CASES = {
  'a burst of 80 jobs': { trace: 'burst', every: 5, maxWorkers: 20 },
  'a burst of 400 jobs': { trace: 'burst', every: 1, maxWorkers: 100 },
  'a burst of 1,000 short jobs': { trace: 'short', every: 1, maxWorkers: 100 },
  'a trickle of a job a minute': { trace: 'trickle', every: 1, maxWorkers: 20 },
  'a trickle of two jobs an hour': { trace: 'trickle', every: 30, maxWorkers: 20 },
} as const

/** Draws the jobs of a case. They are shifted at random, so that they are in step with neither side's timers. */
export function settingOf({ trace, every, maxWorkers }: (typeof CASES)[keyof typeof CASES], seed: number): Setting {
  const random = createSeededRandom(seed)
  const shiftMs = random.integer(60_000)
  const jobs = (TRACES[trace]?.(random) ?? [])
    .filter((_, index) => index % every === 0)
    .map((job) => ({ ...job, submittedAt: job.submittedAt + shiftMs }))
    .toSorted((left, right) => left.submittedAt - right.submittedAt)
  return { jobs, maxWorkers, seed }
}
