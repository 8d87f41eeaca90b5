import type { Benchmark } from './report.ts'
import { runOnAllProcessors } from './seed-workers.ts'

const SEEDS = { full: 10_000, quick: 500 } as const
const FULL_RUNS = 10

/** Simulates clusters with unreliable clouds and crashing agents. Each must end in the desired state. */
export const lifecycle: Benchmark = {
  name: 'lifecycle',
  title: 'Clusters on clouds that drop responses and omit machines, while agents crash and machines go silent',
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
          goal: `0 of ${seeds.last - seeds.first + 1} clusters miss the desired state`,
          measured: wrong,
          isMet: wrong === 0,
        },
      ],
      notes: ['almost three hours of virtual time each', ...failures.slice(0, 20)],
    }
  },
}
