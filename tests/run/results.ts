import { appendFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs'
import { dirname } from 'node:path'
import type { Skip } from '../needs/skips.ts'

/** The result of a test file, or of a suite with its own runner, which counts as one test. */
export interface Result {
  /** A path relative to the project root, or a suite's name. */
  readonly name: string
  /** The code that a system test ran on, from `readCommit`. Absent if it is unknown, or changed during the run. */
  readonly commit?: string | undefined
  readonly ms: number
  /** In milliseconds since 1970. */
  readonly endedAt: number
  readonly passed: number
  readonly skipped: number
  /** The tests that did not run because of their tags. */
  readonly skips?: readonly Skip[]
  /** The names of the failed tests. A file that cannot be loaded or set up has one entry. */
  readonly failed: readonly string[]
}

/** Adds a result to a file, with one line each, so that a killed run keeps what it has finished. */
export function appendResult(file: string, result: Result): void {
  mkdirSync(dirname(file), { recursive: true })
  appendFileSync(file, `${JSON.stringify(result)}\n`)
}

/** Reads the results in a file, oldest first. */
export function readResults(file: string): readonly Result[] {
  const lines = existsSync(file) ? readFileSync(file, 'utf8').split('\n').slice(0, -1) : []
  return lines.map((line) => JSON.parse(line) as Result)
}

/** Formats the number of tests by outcome. */
export function formatCounts(results: readonly Result[]): string {
  const sum = (count: (result: Result) => number) => results.reduce((total, result) => total + count(result), 0)
  return `${sum(({ passed }) => passed)} passed, ${sum(({ failed }) => failed.length)} failed, ${sum(({ skipped }) => skipped)} skipped`
}

/** Formats a duration as `MINUTES:SECONDS`. */
export function formatTime(ms: number): string {
  const seconds = Math.round(ms / 1000)
  return `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, '0')}`
}

const STATUSES = ['passed', 'skipped', 'not run', 'FAILED'] as const

/** The latest outcome of a file or a suite. */
export function findStatus(results: readonly Result[], name: string): (typeof STATUSES)[number] {
  const result = results.findLast((one) => one.name === name)
  if (result === undefined) return 'not run'
  if (result.failed.length > 0) return 'FAILED'
  return result.passed === 0 ? 'skipped' : 'passed'
}

/** Formats the latest result of each name, with the failures last, and the totals. */
export function formatTable(results: readonly Result[], names: readonly string[], budgetMs?: number): string {
  const latest = new Map(results.map((result) => [result.name, result]))
  const groups = STATUSES.map((status) => ({
    status,
    members: names.filter((name) => findStatus(results, name) === status),
  }))
  const rows = groups.flatMap(({ status, members }) =>
    members.map((name) => {
      const result = latest.get(name)
      const counts = result && result.skipped + result.failed.length > 0 ? ` (${formatCounts([result])})` : ''
      return `${status.padEnd(7)} ${(result ? formatTime(result.ms) : '').padStart(6)}  ${name}${counts}`
    }),
  )
  const totals = groups.map(({ status, members }) => `${members.length} ${status.toLowerCase()}`).join(', ')
  const counted = names.flatMap((name) => latest.get(name) ?? [])
  return ['RESULT    TIME  TEST', ...rows, totals, formatDuration(counted, budgetMs)].join('\n')
}

function formatDuration(results: readonly Result[], budgetMs: number | undefined): string {
  const elapsedMs = measureElapsed(results)
  const sumMs = results.reduce((sum, { ms }) => sum + ms, 0)
  const duration = `${formatTime(elapsedMs)} minutes elapsed (${formatTime(sumMs)} in all lanes)`
  if (budgetMs === undefined) return duration
  const excess = elapsedMs > budgetMs ? `: OVER BUDGET by ${formatTime(elapsedMs - budgetMs)}` : ''
  return `${duration}, of a budget of ${formatTime(budgetMs)}${excess}`
}

/** Returns the milliseconds during which at least one of the tests was running. */
function measureElapsed(results: readonly Result[]): number {
  const spans = results.map(({ ms, endedAt }) => ({ start: endedAt - ms, end: endedAt }))
  let elapsed = 0
  let countedUntil = Number.NEGATIVE_INFINITY
  for (const { start, end } of spans.toSorted((one, other) => one.start - other.start)) {
    if (end <= countedUntil) continue
    elapsed += end - Math.max(start, countedUntil)
    countedUntil = end
  }
  return elapsed
}
