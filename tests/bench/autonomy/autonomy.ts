import { systemRandom } from '@muster/runtime/time/random.ts'
import type { Benchmark, BenchOptions } from '../report.ts'
import { decisionCost } from './decision-cost.ts'
import { joinFindings } from './findings.ts'
import { reactionTimes } from './reaction-times.ts'
import { refusalFindings, traceFindings } from './simulated-figures.ts'

const FULL_RUNS = 10
const FULL = { decisions: 100, openings: 3, seeds: 40 }
const QUICK = { decisions: 20, openings: 1, seeds: 5 }
/** Range of random seeds: above those that the tests use, and within what `--seeds` accepts. */
const FRESH_SEEDS = { first: 100_000, count: 800_000 }

/** Measures the cost of a scaling decision, reaction times, and the autoscaler's results on job traces. */
export const autonomy: Benchmark = {
  name: 'autonomy',
  title: 'Autoscaling clusters: reaction times, waste and wait times',
  heedsSignal: true,
  missing: () => undefined,
  async run(options) {
    const { decisions, openings, seeds } = options.runs < FULL_RUNS ? QUICK : FULL
    const parts = [
      await decisionCost(decisions),
      await reactionTimes(options, openings),
      refusalFindings(),
      traceFindings(seedsOf(options.seeds ?? freshSeeds(seeds))),
    ]
    return { name: autonomy.name, title: autonomy.title, ...joinFindings(parts) }
  },
}

type SeedRange = NonNullable<BenchOptions['seeds']>

function freshSeeds(count: number): SeedRange {
  const first = FRESH_SEEDS.first + systemRandom.integer(FRESH_SEEDS.count)
  return { first, last: first + count - 1 }
}

function seedsOf({ first, last }: SeedRange): readonly number[] {
  return Array.from({ length: last - first + 1 }, (_, index) => first + index)
}
