import type { Random } from '@muster/runtime/time/random.ts'
import type { Job } from './engine/simulated-cluster.ts'

const HOUR = 3_600_000

/** Job submission patterns. Every job uses one slot. */
export const TRACES: Readonly<Record<string, (random: Random) => readonly Job[]>> = {
  // Similar jobs are adjacent, as in real bulk submissions. Otherwise, each machine would wait for its longest job.
  burst: (random) =>
    many(400, () => job(60_000, between(random, 1800, 5400))).toSorted((one, other) => one.runMs - other.runMs),
  trickle(random) {
    const jobs: Job[] = []
    for (let at = 0; at < 12 * HOUR; at += -Math.log(1 - random.fraction()) * 60_000) {
      jobs.push(job(at, between(random, 600, 1800)))
    }
    return jobs
  },
  'on and off': (random) =>
    many(600, (index) => job(Math.floor(index / 100) * 2 * HOUR + between(random, 0, 120), between(random, 600, 1200))),
  short: (random) => many(1000, () => job(60_000 + between(random, 0, 300), between(random, 60, 180))),
  few: () => many(80, (index) => job(Math.floor(index / 8) * HOUR, 1_200_000)),
}

function job(submittedAt: number, runMs: number): Job {
  return { submittedAt, runMs, slots: 1 }
}

function many(count: number, make: (index: number) => Job): readonly Job[] {
  return Array.from({ length: count }, (_, index) => make(index))
}

/** @returns a random duration in milliseconds, between bounds given in seconds */
function between(random: Random, least: number, most: number): number {
  return 1000 * (least + random.fraction() * (most - least))
}
