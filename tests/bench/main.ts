import { mkdirSync, writeFileSync } from 'node:fs'
import { arch, cpus, totalmem } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { PROJECT_ROOT } from '../program.ts'
import { applianceBoot } from './appliance.ts'
import { applyBesideCloudInit } from './apply-beside-cloud-init.ts'
import { autonomy } from './autonomy/autonomy.ts'
import { clusterNetwork } from './cluster-network.ts'
import { idleMachines } from './coordinator/idle-machines.ts'
import { idleWorkers } from './idle-workers.ts'
import { meshBesideSerf } from './mesh/mesh-beside-serf.ts'
import { pair } from './pair.ts'
import { type Benchmark, type BenchOptions, type BenchResult, renderResult } from './report.ts'
import { run, sweep } from './run.ts'
import { scaleLaunches } from './scale/launches.ts'
import { scaleMembers } from './scale/members.ts'
import { scaleWake } from './scale/wake.ts'
import { scaling } from './scaling.ts'
import { up } from './up/up.ts'
import { vmRun } from './vm-run.ts'

/** The parts of `scale`. */
const SCALE = [scaleMembers, scaleLaunches, scaleWake]

const BENCHMARKS: readonly Benchmark[] = [
  applyBesideCloudInit,
  applianceBoot,
  idleMachines,
  meshBesideSerf,
  idleWorkers,
  autonomy,
  up,
  pair,
  run,
  sweep,
  vmRun,
  clusterNetwork,
  scaling,
  ...SCALE,
]

const HELP = `npm run bench [-- NAME… --quick --minutes N --members N --boot N --seeds A-B]

Prints a table for each benchmark, comparing each result with another tool or a target,
and writes the results as JSON to bench-results/. Exits with 1 if a target is missed or a
benchmark fails. Run it on an otherwise idle machine.

  --quick       use fewer repetitions, for a rough estimate
  --minutes N   idle-workers, scale-members: how long to watch, from 1 to 10080 (a week)
  --members N   scale-members, scale-launches: number of workers; default 1000
  --boot N      up: seconds that each boot is delayed; default 35
  --seeds A-B   autonomy: seeds for the traces, for example 41-50; default 40 random ones

${BENCHMARKS.map(({ name, title }) => `  ${name.padEnd(16)}${title}`).join('\n')}
  scale           The last three together
`
const MAX_MINUTES = 7 * 24 * 60

/** Parses the command line. @throws with a message for the user if it is invalid */
function decodeArguments(args: readonly string[]) {
  const { values, positionals } = parseArgs({
    args: [...args],
    allowPositionals: true,
    options: {
      quick: { type: 'boolean' },
      minutes: { type: 'string' },
      members: { type: 'string' },
      boot: { type: 'string' },
      seeds: { type: 'string' },
      help: { type: 'boolean' },
    },
  })
  const minutes = values.minutes === undefined ? undefined : Number(values.minutes)
  if (minutes !== undefined && !(minutes >= 1 && minutes <= MAX_MINUTES)) {
    throw new TypeError(`--minutes takes a number from 1 to ${MAX_MINUTES}`)
  }
  const seeds = values.seeds === undefined ? undefined : decodeSeeds(values.seeds)
  const { help: isHelp = false, quick: isQuick = false } = values
  const members = values.members === undefined ? undefined : Number(values.members)
  if (members !== undefined && !(Number.isInteger(members) && members > 0))
    throw new TypeError('--members takes a count')
  const bootSeconds = values.boot === undefined ? undefined : Number(values.boot)
  if (bootSeconds !== undefined && !(bootSeconds >= 0)) throw new TypeError('--boot takes a number of seconds')
  const selected = positionals.flatMap((name) => (name === 'scale' ? SCALE.map((part) => part.name) : name))
  return { isHelp, isQuick, minutes, members, bootSeconds, seeds, selected }
}

function decodeSeeds(text: string): NonNullable<BenchOptions['seeds']> {
  const [, first, last] = /^(\d{1,6})-(\d{1,6})$/.exec(text)?.map(Number) ?? []
  if (first === undefined || last === undefined || first > last) throw new TypeError('--seeds takes a range like 41-50')
  return { first, last }
}

function optionsOf(requested: ReturnType<typeof decodeArguments>): Omit<BenchOptions, 'signal'> {
  const { isQuick, minutes, members, bootSeconds, seeds } = requested
  return {
    runs: isQuick ? 3 : 12,
    members,
    bootSeconds,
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
    console.error(
      `unknown benchmark ${unknown.join(', ')}; available: ${BENCHMARKS.map(({ name }) => name).join(', ')}`,
    )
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
      console.log(`${benchmark.title}\nskipped: ${missing}\n`)
      continue
    }
    try {
      const result = await runBenchmark(benchmark, options, stopped)
      results.push(result)
      console.log(renderResult(result))
      isGood &&= result.targets.every(({ isMet }) => isMet)
    } catch (error) {
      // Continue, because the other results are still useful.
      console.log(`${benchmark.title}\nFAILED: ${error instanceof Error ? error.message : String(error)}\n`)
      isGood = false
    }
  }
  writeResults(results)
  return isGood && !stopped.signal.aborted ? 0 : 1
}

/** Runs one benchmark. A signal terminates the process immediately, unless the benchmark needs to clean up. */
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
  console.log(`results: ${path.slice(PROJECT_ROOT.length + 1)}`)
}

process.exitCode = await main(process.argv.slice(2))
