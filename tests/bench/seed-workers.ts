import { once } from 'node:events'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { Worker } from 'node:worker_threads'
import { PROJECT_ROOT } from '../program.ts'
import type { BenchOptions } from './report.ts'
import { runSeeds, type SeedOutcome, type SeedRuns } from './seed-runs.ts'
import { SIMULATIONS } from './simulations.ts'

/** Size of each thread's young generation. With less, garbage collection takes a tenth of the time. */
const YOUNG_MB = 64

/** Runs all simulations of a benchmark with each seed, using every CPU. */
export async function runOnAllProcessors(
  benchmark: keyof typeof SIMULATIONS,
  { seeds, isResumed, report }: Required<Pick<BenchOptions, 'seeds' | 'isResumed' | 'report'>>,
): Promise<SeedRuns> {
  const entry = new URL('./seed-worker.ts', import.meta.url)
  const options = { workerData: benchmark, resourceLimits: { maxYoungGenerationSizeMb: YOUNG_MB } }
  const workers = Array.from({ length: availableParallelism() }, () => new Worker(entry, options))
  const runners = workers.map((worker) => async (seed: number): Promise<SeedOutcome> => {
    worker.postMessage(seed)
    const [outcome] = await once(worker, 'message')
    return outcome
  })
  // One file per range, so that concurrent runs do not collide.
  const file = join(PROJECT_ROOT, 'bench-results', 'seeds', `${benchmark}-${seeds.first}-${seeds.last}.log`)
  try {
    return await runSeeds({ simulations: SIMULATIONS[benchmark], runners, seeds, file, isResumed, report })
  } finally {
    await Promise.all(workers.map((worker) => worker.terminate()))
  }
}
