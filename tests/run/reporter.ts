import type { Reporter, TestCase, TestModule, TestSpecification, TestSuite } from 'vitest/node'
import type { Need } from '../needs/catalog.ts'
import { expandNeeds } from '../needs/missing.ts'
import type { Skip } from '../needs/skips.ts'
import { confirmCommit } from './commit.ts'
import { appendResult, formatCounts, formatTime, type Result } from './results.ts'
import { WITHOUT_SLOW } from './run-plan.ts'

/** How often a log gets a line. A terminal's is redrawn after each file. */
const LOG_INTERVAL_MS = 30_000
const MAX_ERROR_LENGTH = 4_000
const CLEAR_LINE = '\r\u001b[K'

/** Shows a progress line and failures as they happen, and appends each file's result to MUSTER_TEST_RESULTS. */
export default class ProgressReporter implements Reporter {
  readonly #results: Result[] = []
  #total = 0
  #loggedAt = 0

  onTestRunStart(files: readonly TestSpecification[]): void {
    this.#total = files.length
  }

  onTestCaseResult(test: TestCase): void {
    const { state, errors } = test.result()
    if (state === 'failed') printFailure(`${test.module.relativeModuleId} > ${test.fullName}`, errors[0])
  }

  onTestSuiteResult(suite: TestSuite): void {
    for (const error of suite.errors()) printFailure(`${suite.module.relativeModuleId} > ${suite.fullName}`, error)
  }

  onTestModuleEnd(file: TestModule): void {
    for (const error of file.errors()) printFailure(file.relativeModuleId, error)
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

/** Vitest prints errors only when the run ends, which can be hours later. */
function printFailure(
  name: string,
  error: { readonly message: string; readonly stack?: string; readonly diff?: unknown } | undefined,
): void {
  const text = [error?.stack ?? error?.message, error?.diff].filter(Boolean).join('\n').slice(0, MAX_ERROR_LENGTH)
  console.log(`${process.stdout.isTTY ? CLEAR_LINE : ''}FAILED ${name}\n${text.replace(/^/gm, '  ')}`)
}

function summarize(file: TestModule): Result {
  const named = (state: 'passed' | 'failed' | 'skipped' | 'pending') =>
    Array.from(file.children.allTests(state), ({ fullName }) => fullName)
  const failed = [...named('failed'), ...named('pending')]
  if (failed.length === 0 && !file.ok()) failed.push(file.errors()[0]?.message ?? 'its setup or teardown')
  const { duration, collectDuration } = file.diagnostic()
  const skips = Array.from(file.children.allTests('skipped'), explainSkip).filter((skip) => skip !== undefined)
  return {
    name: file.relativeModuleId,
    commit: confirmCommit(file.project.config.root, process.env['MUSTER_TEST_COMMIT']),
    ms: Math.round(duration + collectDuration),
    endedAt: Date.now(),
    passed: named('passed').length,
    skipped: named('skipped').length - skips.filter(({ isSlow }) => isSlow).length,
    skips,
    failed,
  }
}

/** @returns undefined if the test's tags are not the reason */
function explainSkip({ tags, project: { config } }: TestCase): Skip | undefined {
  const needs = expandNeeds(tags.filter((tag) => tag !== 'slow') as Need[])
  const missing = needs.filter((need) => config.tags.some(({ name, skip }) => name === need && skip))
  const isSlow = tags.includes('slow') && config.tagsFilter?.includes(WITHOUT_SLOW) === true
  return isSlow || missing.length > 0 ? { missing, isSlow } : undefined
}
