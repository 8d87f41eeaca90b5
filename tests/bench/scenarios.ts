import { clusterWith, HOUR, MINUTE, RELIABLE, submit } from '../simulation/cluster/scenario.ts'
import { createSimulatedCluster } from '../simulation/cluster/simulated-cluster.ts'
import type { Benchmark, BenchOptions, BenchResult } from './report.ts'
import { runOnAllProcessors } from './seed-workers.ts'
import { SIMULATIONS } from './simulations.ts'

type ScenarioSet = Exclude<keyof typeof SIMULATIONS, 'lifecycle'>

const FULL_RUNS = 10
const WORKERS = 200
/** Maximum CPU time to simulate one day with `WORKERS` workers. */
const MOST_DAY_SECONDS = 60

/**
 * Simulates whole clusters with one kind of fault each. All jobs must finish, with no duplicate or leftover instances.
 */
export const scenarios: Benchmark = {
  name: 'scenarios',
  title: 'Whole clusters in virtual time, with failing clouds, networks and machines',
  missing: () => undefined,
  async run(options) {
    const { rows, targets, notes } = await runScenarios('scenarios', options)
    options.report(`scenarios: a day of ${WORKERS} workers`)
    const daySeconds = await measureDay()
    return {
      name: scenarios.name,
      title: scenarios.title,
      rows: [...rows, { what: `a day of ${WORKERS} workers with jobs`, numbers: { 'CPU s': daySeconds } }],
      targets: [
        ...targets,
        {
          goal: `a day of ${WORKERS} workers in at most ${MOST_DAY_SECONDS} s of CPU time`,
          measured: daySeconds,
          isMet: daySeconds <= MOST_DAY_SECONDS,
        },
      ],
      notes,
    }
  },
}

export const dayApart = scenarioBenchmark('day-apart', 'The same clusters with a cloud that is cut off for 26 hours')

export const meshScenarios = scenarioBenchmark(
  'mesh-scenarios',
  'All of these clusters with the real mesh core on each machine',
)

function scenarioBenchmark(name: ScenarioSet, title: string): Benchmark {
  return {
    name,
    title,
    missing: () => undefined,
    run: async (options) => ({ name, title, ...(await runScenarios(name, options)) }),
  }
}

async function runScenarios(
  name: ScenarioSet,
  { runs, seeds = { first: 1, last: runs < FULL_RUNS ? 2 : 20 }, isResumed, report }: BenchOptions,
): Promise<Pick<BenchResult, 'rows' | 'targets' | 'notes'>> {
  const { rows, failures } = await runOnAllProcessors(name, { seeds, isResumed, report })
  const count = (seeds.last - seeds.first + 1) * SIMULATIONS[name].length
  const goal = `0 of ${count} clusters miss the desired state`
  return {
    rows,
    targets: [{ goal, measured: failures.length, isMet: failures.length === 0 }],
    notes: failures.slice(0, 20),
  }
}

/** Returns the CPU seconds needed to simulate a day in which nearly all workers are busy. */
async function measureDay(): Promise<number> {
  const travel = { lost: 0, repeated: 0, late: 0 }
  const cluster = createSimulatedCluster({
    seed: 1,
    definition: clusterWith({ max: WORKERS }),
    faults: RELIABLE,
    travel,
  })
  await cluster.run(15 * MINUTE)
  const before = process.cpuUsage()
  for (let hour = 0; hour < 24; hour += 1) {
    submit(cluster, WORKERS, 55)
    await cluster.run(HOUR)
  }
  cluster.stop()
  const { user, system } = process.cpuUsage(before)
  return (user + system) / 1e6
}
