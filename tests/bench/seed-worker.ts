import { parentPort, workerData } from 'node:worker_threads'
import { compileSchemas } from './coordinator/compiled-schemas.ts'
import { usePlainBuiltins } from './plain-builtins.ts'
import type { SeedOutcome } from './seed-runs.ts'
import type { SIMULATIONS, Simulation } from './simulations.ts'

/** Worker thread for `seed-workers.ts`: runs all simulations of a benchmark, one seed at a time. */
async function main(benchmark: keyof typeof SIMULATIONS): Promise<void> {
  compileSchemas()
  usePlainBuiltins()
  // Thousands of requests time out, and their stack traces are never used.
  Error.stackTraceLimit = 0
  const loaded = await import('./simulations.ts')
  const simulations: readonly Simulation[] = loaded.SIMULATIONS[benchmark]
  parentPort?.on('message', async (seed: number) => parentPort?.postMessage(await runAll(simulations, seed)))
}

async function runAll(simulations: readonly Simulation[], seed: number): Promise<SeedOutcome> {
  const outcome: SeedOutcome = { problems: {}, spentMs: {} }
  for (const { name, run } of simulations) {
    const before = process.threadCpuUsage()
    const problems = await run(seed).catch((error: unknown) => [`threw ${String(error)}`])
    const { user, system } = process.threadCpuUsage(before)
    outcome.spentMs[name] = (user + system) / 1000
    if (problems.length > 0) outcome.problems[name] = [...problems]
  }
  return outcome
}

await main(workerData)
