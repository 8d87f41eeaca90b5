import { mkdirSync, writeFileSync } from 'node:fs'
import { arch, cpus, totalmem } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { PROJECT_ROOT } from '../program.ts'
import { agentStart } from './agent-start.ts'
import { applyBesideCloudInit } from './apply-beside-cloud-init.ts'
import { autonomy } from './autonomy/autonomy.ts'
import { bootCost } from './boot-cost.ts'
import { claimToApplied } from './claim-to-applied.ts'
import { clouds } from './cloud-agent/clouds.ts'
import { coordinatorRequests } from './coordinator/coordinator-requests.ts'
import { idleCoordinator } from './coordinator/idle-coordinator.ts'
import { idleMachines } from './coordinator/idle-machines.ts'
import { pageSizes } from './coordinator/page-sizes.ts'
import { search } from './coordinator/search.ts'
import { signIn } from './coordinator/sign-in.ts'
import { decodeAndPlan } from './decode-and-plan.ts'
import { idleWorkers } from './idle-workers.ts'
import { kills } from './kills.ts'
import { lifecycle } from './lifecycle.ts'
import { meshBesideSerf } from './mesh/mesh-beside-serf.ts'
import { meshSimulation } from './mesh/mesh-simulation.ts'
import { meshSoak } from './mesh/mesh-soak.ts'
import { realCluster } from './real-cluster.ts'
import { type Benchmark, type BenchOptions, type BenchResult, renderResult } from './report.ts'
import { scaling } from './scaling.ts'
import { dayApart, meshScenarios, scenarios } from './scenarios.ts'

const BENCHMARKS: readonly Benchmark[] = [
  decodeAndPlan,
  applyBesideCloudInit,
  agentStart,
  bootCost,
  claimToApplied,
  coordinatorRequests,
  signIn,
  search,
  pageSizes,
  idleCoordinator,
  idleMachines,
  meshSimulation,
  meshBesideSerf,
  meshSoak,
  idleWorkers,
  kills,
  lifecycle,
  scenarios,
  dayApart,
  meshScenarios,
  autonomy,
  clouds,
  realCluster,
  scaling,
]

const HELP = `npm run bench [-- NAME… --quick --minutes N --seeds A-B --resume]

Prints a table for each benchmark, each figure beside its peer or its target, and writes
all numbers as JSON to bench-results/. Ends with 1 when a target was missed or a benchmark
failed. Run it on a machine with nothing else to do.

  --quick       fewer repetitions: a look, not a measurement
  --minutes N   soak: watch for so long, 1 to 10080 (a week); 30 when left out
                idle-workers: the same; 10 when left out
  --seeds A-B   kills: only these runs, for example 41-50; all 100 when left out
                scenarios, day-apart, mesh-scenarios: these seeds; 1-20 when left out
                lifecycle: these seeds; 1-10000 when left out
                autonomy: traces with these seeds; 40 new ones when left out
  --resume      scenarios, day-apart, mesh-scenarios, lifecycle: go on where a run of
                the same seeds was stopped; those that have failed are tried again

${BENCHMARKS.map(({ name, title }) => `  ${name.padEnd(16)}${title}`).join('\n')}
`
const MAX_MINUTES = 7 * 24 * 60

/** What the command line asks for; text for people when it is not understood. */
function decodeArguments(args: readonly string[]) {
  const { values, positionals } = parseArgs({
    args: [...args],
    allowPositionals: true,
    options: {
      quick: { type: 'boolean' },
      minutes: { type: 'string' },
      seeds: { type: 'string' },
      resume: { type: 'boolean' },
      help: { type: 'boolean' },
    },
  })
  const minutes = values.minutes === undefined ? undefined : Number(values.minutes)
  if (minutes !== undefined && !(minutes >= 1 && minutes <= MAX_MINUTES)) {
    throw new TypeError(`--minutes takes a number from 1 to ${MAX_MINUTES}`)
  }
  const seeds = values.seeds === undefined ? undefined : decodeSeeds(values.seeds)
  const { help: isHelp = false, quick: isQuick = false, resume: isResumed = false } = values
  return { isHelp, isQuick, isResumed, minutes, seeds, selected: positionals }
}

function decodeSeeds(text: string): NonNullable<BenchOptions['seeds']> {
  const [, first, last] = /^(\d{1,6})-(\d{1,6})$/.exec(text)?.map(Number) ?? []
  if (first === undefined || last === undefined || first > last) throw new TypeError('--seeds takes a range like 41-50')
  return { first, last }
}

function optionsOf(requested: ReturnType<typeof decodeArguments>): Omit<BenchOptions, 'signal'> {
  const { isQuick, isResumed, minutes, seeds } = requested
  return {
    runs: isQuick ? 3 : 12,
    loadSeconds: isQuick ? 1 : 4,
    isResumed,
    ...(minutes === undefined ? {} : { minutes }),
    ...(seeds === undefined ? {} : { seeds }),
    report: (line) => console.error(line),
  }
}

async function main(args: readonly string[]): Promise<number> {
  let requested: ReturnType<typeof decodeArguments>
  try {
    requested = decodeArguments(args)
  } catch (error) {
    console.error(`${error instanceof Error ? error.message : String(error)}; see npm run bench -- --help`)
    return 64
  }
  const { isHelp, selected: expected } = requested
  if (isHelp) {
    console.log(HELP)
    return 0
  }
  const unknown = expected.filter((name) => BENCHMARKS.every((benchmark) => benchmark.name !== name))
  if (unknown.length > 0) {
    console.error(`no benchmark ${unknown.join(', ')}; there are: ${BENCHMARKS.map(({ name }) => name).join(', ')}`)
    return 64
  }
  const options = optionsOf(requested)
  const results: BenchResult[] = []
  const stopped = new AbortController()
  let isGood = true
  for (const benchmark of BENCHMARKS) {
    if (stopped.signal.aborted) break
    if (expected.length > 0 && !expected.includes(benchmark.name)) continue
    const missing = benchmark.missing()
    if (missing !== undefined) {
      console.log(`${benchmark.title}\nnot run here: ${missing}\n`)
      continue
    }
    try {
      const result = await runBenchmark(benchmark, options, stopped)
      results.push(result)
      console.log(renderResult(result))
      isGood &&= result.targets.every(({ isMet }) => isMet)
    } catch (error) {
      // The numbers of the others are worth having all the same.
      console.log(`${benchmark.title}\nFAILED: ${error instanceof Error ? error.message : String(error)}\n`)
      isGood = false
    }
  }
  writeResults(results)
  return isGood && !stopped.signal.aborted ? 0 : 1
}

/** A signal ends this process at once, unless the benchmark has something to end before. */
async function runBenchmark(
  benchmark: Benchmark,
  options: Omit<BenchOptions, 'signal'>,
  stopped: AbortController,
): Promise<BenchResult> {
  const { signal } = stopped
  if (benchmark.heedsSignal !== true) return benchmark.run({ ...options, signal })
  const stop = () => {
    options.report(`${benchmark.name}: stopping`)
    stopped.abort()
  }
  process.once('SIGINT', stop).once('SIGTERM', stop)
  try {
    return await benchmark.run({ ...options, signal })
  } finally {
    process.off('SIGINT', stop).off('SIGTERM', stop)
  }
}

function writeResults(results: readonly BenchResult[]): void {
  const folder = join(PROJECT_ROOT, 'bench-results')
  mkdirSync(folder, { recursive: true })
  const measuredAt = new Date().toISOString()
  const machine = {
    cpus: cpus().length,
    cpuModel: cpus()[0]?.model ?? '',
    memoryMiB: Math.round(totalmem() / 2 ** 20),
    architecture: arch(),
    node: process.version,
  }
  const path = join(folder, `${measuredAt.replaceAll(':', '-').slice(0, 19)}.json`)
  writeFileSync(path, `${JSON.stringify({ measuredAt, machine, results }, undefined, 2)}\n`)
  console.log(`numbers: ${path.slice(PROJECT_ROOT.length + 1)}`)
}

process.exitCode = await main(process.argv.slice(2))
