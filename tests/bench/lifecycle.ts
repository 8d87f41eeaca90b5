import type { Benchmark } from './report.ts'
import { runOnAllProcessors } from './seed-workers.ts'

const SEEDS = { full: 10_000, quick: 500 } as const
const FULL_RUNS = 10

/** Simulated clusters at clouds that lie, with agents that die: in the end each must be as it was wanted. */
export const lifecycle: Benchmark = {
  name: 'lifecycle',
  title: 'Clusters at clouds that lose answers and hide machines, while agents die and machines fall silent',
  missing: () => undefined,
  async run({ runs, seeds = { first: 1, last: runs < FULL_RUNS ? SEEDS.quick : SEEDS.full }, isResumed, report }) {
    const { rows, failures } = await runOnAllProcessors('lifecycle', { seeds, isResumed, report })
    const wrong = failures.length
    return {
      name: lifecycle.name,
      title: lifecycle.title,
      rows,
      targets: [
        {
          goal: `of ${seeds.last - seeds.first + 1} clusters, 0 end otherwise than wanted`,
          measured: wrong,
          isMet: wrong === 0,
        },
      ],
      notes: ['almost three hours of virtual time each', ...failures.slice(0, 20)],
    }
  },
}
