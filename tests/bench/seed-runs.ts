import { appendFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { formatDuration } from '@muster/protocol/format/duration.ts'
import { decodeLines, encodeLine } from '@muster/runtime/files/checked-lines.ts'
import { type Static, Type } from 'typebox'
import { Value } from 'typebox/value'
import type { BenchOptions, BenchRow } from './report.ts'
import type { Simulation } from './simulations.ts'

/** What came of one seed, by name of the simulation. */
export interface SeedOutcome {
  /** Of those that went wrong, as sentences. */
  readonly problems: Record<string, string[]>
  /** Of a processor. */
  readonly spentMs: Record<string, number>
}

/** Which simulations are run how often. */
export interface SeedRunsOptions extends Pick<BenchOptions, 'report'> {
  readonly simulations: readonly Pick<Simulation, 'name' | 'title'>[]
  /** Each runs all simulations with one seed at a time. */
  readonly runners: readonly ((seed: number) => Promise<SeedOutcome>)[]
  readonly seeds: NonNullable<BenchOptions['seeds']>
  /** Keeps the result of each seed. */
  readonly file: string
  /** Leaves out seeds that the file has without a failure; else it begins anew. */
  readonly isResumed: boolean
}

/** What came of all seeds, those of former runs included. */
export interface SeedRuns {
  readonly rows: readonly BenchRow[]
  /** One sentence for each simulation and seed that went wrong. */
  readonly failures: readonly string[]
}

const SeedResult = Type.Object({
  seed: Type.Integer(),
  /** By name of the simulation, for those that went wrong. */
  problems: Type.Record(Type.String(), Type.Array(Type.String())),
})
type SeedResult = Static<typeof SeedResult>

const REPORT_INTERVAL_MS = 60_000

/** Runs all simulations with each seed. A failure is told at once, and what is done is kept when the run is stopped. */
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

/** @returns takes note of one more seed that is done */
function createProgress(count: number, report: (line: string) => void): () => void {
  const startedAt = performance.now()
  let [done, reportedAt] = [0, startedAt]
  return () => {
    done += 1
    const now = performance.now()
    if (now - reportedAt < REPORT_INTERVAL_MS) return
    reportedAt = now
    report(`${done} of ${count} seeds are done; ${formatDuration(((now - startedAt) / done) * (count - done))} left`)
  }
}

/** @returns the results of the file by seed */
function openResults(file: string, isResumed: boolean): Map<number, SeedResult> {
  const text = isResumed && existsSync(file) ? readFileSync(file, 'utf8') : ''
  const kept = decodeLines(text).values.filter((value) => Value.Check(SeedResult, value))
  mkdirSync(dirname(file), { recursive: true })
  // Without the half of a line that a killed run has left: the next one would be added to it.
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
    const eachMs = count === 0 ? {} : { 'processor, ms each': (spentMs.get(name) ?? 0) / count }
    return { what: title, numbers: { seeds: results.length, wrong, ...eachMs } }
  })
  return { rows, failures: results.flatMap(failuresOf) }
}
