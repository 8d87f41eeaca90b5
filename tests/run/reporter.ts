import type { Reporter, TestModule, TestSpecification } from 'vitest/node'
import { appendResult, formatCounts, formatTime, type Result } from './results.ts'

/** How often a log gets a line. A terminal's is redrawn after each file. */
const LOG_INTERVAL_MS = 30_000
const CLEAR_LINE = '\r\u001b[K'

/** Shows a progress line, and appends each file's result to MUSTER_TEST_RESULTS. */
export default class ProgressReporter implements Reporter {
  readonly #results: Result[] = []
  #total = 0
  #loggedAt = 0

  onTestRunStart(files: readonly TestSpecification[]): void {
    this.#total = files.length
  }

  onTestModuleEnd(file: TestModule): void {
    const result = summarize(file)
    this.#results.push(result)
    const path = process.env['MUSTER_TEST_RESULTS']
    if (path !== undefined) appendResult(path, result)
    const now = performance.now()
    const line = `[${formatTime(now)}] ${this.#results.length}/${this.#total} files: ${formatCounts(this.#results)}`
    // The failed tests are printed next.
    if (process.stdout.isTTY) process.stdout.write(CLEAR_LINE + (result.failed.length === 0 ? line : ''))
    else if (now - this.#loggedAt >= LOG_INTERVAL_MS) {
      this.#loggedAt = now
      console.log(line)
    }
  }

  onTestRunEnd(): void {
    if (process.stdout.isTTY) process.stdout.write(CLEAR_LINE)
  }
}

function summarize(file: TestModule): Result {
  const named = (state: 'passed' | 'failed' | 'skipped' | 'pending') =>
    Array.from(file.children.allTests(state), ({ fullName }) => fullName)
  const failed = [...named('failed'), ...named('pending')]
  if (failed.length === 0 && !file.ok()) failed.push(file.errors()[0]?.message ?? 'its setup or teardown')
  const { duration, collectDuration } = file.diagnostic()
  return {
    name: file.relativeModuleId,
    ms: Math.round(duration + collectDuration),
    passed: named('passed').length,
    skipped: named('skipped').length,
    failed,
  }
}
