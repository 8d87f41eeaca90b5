import { appendFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { formatDuration } from '@muster/protocol/format/duration.ts'
import { decodeLines, encodeLine } from '@muster/runtime/files/checked-lines.ts'
import { type Static, Type } from 'typebox'
import { Value } from 'typebox/value'
import type { BenchOptions, BenchRow } from './report.ts'
import type { Simulation } from './simulations.ts'

/** The outcome of one seed, by simulation name. */
export interface SeedOutcome {
  /** Problem descriptions for the simulations that failed. */
  readonly problems: Record<string, string[]>
  /** CPU time. */
  readonly spentMs: Record<string, number>
}

/** The simulations and seeds to run. */
export interface SeedRunsOptions extends Pick<BenchOptions, 'report'> {
  readonly simulations: readonly Pick<Simulation, 'name' | 'title'>[]
  /** Each runs all simulations with one seed at a time. */
  readonly runners: readonly ((seed: number) => Promise<SeedOutcome>)[]
  readonly seeds: NonNullable<BenchOptions['seeds']>
  /** File that stores the result of each seed. */
  readonly file: string
  /** Whether to skip seeds that the file records as passed. Otherwise the run starts over. */
  readonly isResumed: boolean
}

/** The results of all seeds, including those from earlier runs. */
export interface SeedRuns {
  readonly rows: readonly BenchRow[]
  /** One message for each simulation and seed that failed. */
  readonly failures: readonly string[]
}

const SeedResult = Type.Object({
  seed: Type.Integer(),
  /** Problems of the failed simulations, by name. */
  problems: Type.Record(Type.String(), Type.Array(Type.String())),
})
type SeedResult = Static<typeof SeedResult>

const REPORT_INTERVAL_MS = 60_000

/** Runs all simulations with each seed. Failures are reported immediately, and results survive an interruption. */
export async function runSeeds(options: SeedRunsOptions): Promise<SeedRuns> {
  const { simulations, runners, seeds, file, isResumed, report } = options
  const results = openResults(file, isResumed)
  const all = Array.from({ length: seeds.last - seeds.first + 1 }, (_, index) => seeds.first + index)
  const open = all.filter((seed) => !hasPassed(results.get(seed)))
  const spentMs = new Map<string, number>()
  const reportProgress = createProgress(open.length, report)
  const left = open.values()
  const runLeft = async (run: SeedRunsOptions['runners'][number]) => {
    for (const seed of left) {
      const { problems, spentMs: spent } = await run(seed)
      results.set(seed, { seed, problems })
      appendFileSync(file, encodeLine({ seed, problems }))
      for (const [name, ms] of Object.entries(spent)) spentMs.set(name, (spentMs.get(name) ?? 0) + ms)
      for (const text of failuresOf({ seed, problems })) report(`FAILED: ${text}`)
      reportProgress()
    }
  }
  await Promise.all(runners.map(runLeft))
  return summaryOf(simulations, [...results.values()], { spentMs, count: open.length })
}

/** @returns a function to call after each completed seed */
function createProgress(count: number, report: (line: string) => void): () => void {
  const startedAt = performance.now()
  let [done, reportedAt] = [0, startedAt]
  return () => {
    done += 1
    const now = performance.now()
    if (now - reportedAt < REPORT_INTERVAL_MS) return
    reportedAt = now
    report(`${done} of ${count} seeds done; ${formatDuration(((now - startedAt) / done) * (count - done))} left`)
  }
}

/** @returns the results of the file by seed */
function openResults(file: string, isResumed: boolean): Map<number, SeedResult> {
  const text = isResumed && existsSync(file) ? readFileSync(file, 'utf8') : ''
  const kept = decodeLines(text).values.filter((value) => Value.Check(SeedResult, value))
  mkdirSync(dirname(file), { recursive: true })
  // Drop any partial line from a killed run, or the next line would be appended to it.
  writeFileSync(file, kept.map(encodeLine).join(''))
  return new Map(kept.map((result) => [result.seed, result]))
}

function hasPassed(result: SeedResult | undefined): boolean {
  return result !== undefined && Object.keys(result.problems).length === 0
}

function failuresOf({ seed, problems }: SeedResult): readonly string[] {
  return Object.entries(problems).map(([name, found]) => `seed ${seed}, ${name}: ${found.join('; ')}`)
}

function summaryOf(
  simulations: SeedRunsOptions['simulations'],
  results: readonly SeedResult[],
  { spentMs, count }: { readonly spentMs: ReadonlyMap<string, number>; readonly count: number },
): SeedRuns {
  const rows = simulations.map(({ name, title }) => {
    const wrong = results.filter(({ problems }) => problems[name] !== undefined).length
    const eachMs = count === 0 ? {} : { 'CPU ms per seed': (spentMs.get(name) ?? 0) / count }
    return { what: title, numbers: { seeds: results.length, wrong, ...eachMs } }
  })
  return { rows, failures: results.flatMap(failuresOf) }
}
