import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { Connection } from '../cluster/connection-types.ts'
import { endOf, type JobEnd, type JobStatus } from '../cluster/job-status.ts'
import { listLoginScripts } from '../cluster/local-connection.ts'
import type { Run } from '../cluster/runs.ts'
import { formatJobCommand } from '../cluster/select-cluster.ts'
import type { JobsDeps } from '../deps.ts'
import { readUpload } from '../laptop/local-state.ts'
import { explainSoftwareFailure } from '../software/explain-failure.ts'
import { type RunRecord, readRecord } from '../submit/run-record.ts'
import { explainFileFailure } from './explain-files.ts'
import { type FetchOptions, fetchResults, NOTHING_FETCHED } from './fetch-results.ts'
import type { FollowedStatus } from './follow.ts'
import { errorOf, formatWarning, readProblems } from './problems.ts'
import { formatUsage, memoryHint, readSummary, type Summary } from './summary.ts'

/** Options of {@link finishJob}. */
export interface FinishOptions extends FetchOptions {
  /** Whether to fetch the files of a job that is still running. */
  readonly fetch?: boolean | undefined
}

interface EndedJob {
  readonly host: string
  readonly job: string
  readonly status: JobStatus
  readonly end: JobEnd
  readonly summary: Summary
  readonly record: RunRecord | undefined
}

const MAX_LISTED_TASKS = 10
const SHOWN_LOG_LINES = 8
const KILLED = 137

/**
 * If a job has ended, explains its end and fetches its results. Prints the JSON result.
 *
 * @returns the job's exit code, or 0 if it has not ended
 * @throws {CliError} the job has not failed, but the user's folder is not as its command would have left it
 */
export async function finishJob(
  deps: JobsDeps,
  connection: Connection,
  run: Run,
  status: FollowedStatus,
  options: FinishOptions = {},
): Promise<ExitCode> {
  const { terminal } = deps
  const { host } = connection
  const { job } = run
  const { state, tasks } = status
  const end = endOf(status)
  const record = await readRecord(deps, run.name)
  const summary = end && (await readSummary(deps, connection, run))
  const usage = summary?.usage && formatUsage(summary.usage, tasks !== undefined, record?.options.time)
  if (end?.exitCode === 0)
    terminal.note(
      [`Job ${job} completed.`, tasks && `It had ${formatCount(tasks.total, 'task')}.`, usage]
        .filter(Boolean)
        .join(' '),
    )
  else if (end && summary) await reportFailure(deps, { host, job, status, end, summary, record })
  if (summary) warnAboutChildren(deps, summary)
  if (usage !== undefined && end?.exitCode !== 0) terminal.note(usage)
  const { results, error } = await bringResults(deps, connection, run, status, options)
  if (options.fetch === true && results.fetched.length === 0) terminal.note(`Job ${job} has no new files.`)
  if (summary?.hasUnusedGpu) {
    terminal.warn(
      `Job ${job} requested a GPU, but was never seen to use it. Check that your code selects the GPU, or request none.`,
    )
  }
  terminal.printJson({
    ...{ cluster: host, job, state, exitCode: end?.exitCode, ...results, usage: summary?.usage },
    ...(tasks && { tasks, failedTasks: summary?.failed }),
    failedChildren: summary?.failedChildren,
    record: record && { ...record, sweep: undefined },
  })
  if (error !== undefined && !end?.exitCode) throw error
  if (error !== undefined) terminal.warn(formatWarning(error))
  // The only exit codes that are not Muster's own.
  return (end?.exitCode ?? EXIT.done) as ExitCode
}

/** Fetches what is due. The error says how the user's folder then differs from what the command would have left. */
async function bringResults(
  deps: JobsDeps,
  connection: Connection,
  run: Run,
  status: FollowedStatus,
  options: FinishOptions,
) {
  // If the site has purged the job's files, only this computer knows that it had any.
  const hasFiles = run.hasFiles || (await readUpload(deps, run.name)) !== undefined
  const isFetching = hasFiles && (endOf(status) !== undefined || options.fetch === true)
  try {
    if (!hasFiles && options.to !== undefined) {
      throw new CliError('results-incomplete', `Job ${run.job} has no files on the cluster that --out could fetch`, {
        hint: 'Look in the folder that it came from: each run first fetches the results of the jobs that have ended.',
      })
    }
    const fetched = isFetching ? await fetchResults(deps, connection, run, status, options) : NOTHING_FETCHED
    const { results, waiting } = fetched
    if (waiting?.isDeclined) deps.terminal.note(formatWarning(waiting))
    // Another command may have fetched them.
    const earlier = options.to === undefined ? await readProblems(deps, run.name) : []
    const problems = [...earlier, ...fetched.problems, ...(waiting?.isDeclined === false ? [waiting] : [])]
    if (status.hasRepeatedOutput === true) {
      const logs = await formatJobCommand(deps, connection.host, `logs ${run.job}`)
      const message = `The output begins with that of an attempt of job ${run.job} that was interrupted`
      problems.push({ message, hint: `For only the last attempt's output, run: ${logs}`, paths: [] })
    }
    return { results, error: problems.length === 0 ? undefined : errorOf(problems) }
  } catch (error) {
    if (!(error instanceof CliError)) throw error
    return { results: NOTHING_FETCHED.results, error }
  }
}

function warnAboutChildren({ terminal }: JobsDeps, { failedChildren }: Summary): void {
  const listed = failedChildren.slice(0, MAX_LISTED_TASKS).map(({ job, state }) => `${job} (${state.toLowerCase()})`)
  if (listed.length > 0)
    terminal.warn(
      printable(`${formatCount(failedChildren.length, 'job')} that it submitted failed: ${listed.join(', ')}`),
    )
}

async function reportFailure(deps: JobsDeps, ended: EndedJob): Promise<void> {
  const { host, job, status, end, summary } = ended
  const message = `Job ${job} ${end.message}`
  const hint = await chooseHint(deps, ended)
  const lines = [`${message}.`]
  const steps = hint?.split('\n') ?? []
  if (status.tasks !== undefined && status.state !== 'SETUP_FAILED') {
    const { failed, log } = summary
    const listed = status.state === 'CANCELLED' ? [] : failed.slice(0, MAX_LISTED_TASKS)
    lines.push(...listed.map((task) => `  Task ${task.name} ${task.message}`))
    if (listed.length > 0 && failed.length > listed.length)
      lines.push(`  and ${failed.length - listed.length} more, which --json lists`)
    if (listed.length > 0 && log.text.trim() !== '') {
      const tail = log.text.trimEnd().split('\n').slice(-SHOWN_LOG_LINES)
      const command = await formatJobCommand(deps, host, `logs ${job} --task ${log.task}`)
      lines.push(log.task === '' ? 'One of its jobs printed:' : `The end of "${command}":`)
      lines.push(...tail.map((line) => `  ${printable(line)}`))
    }
    const retry = await formatJobCommand(deps, host, `run --retry ${job}`)
    steps.push(`To repeat only the tasks that did not complete, run: ${retry}`)
  }
  lines.push(...steps.map((step, at) => `${at === 0 ? '  next:' : '       '} ${step}`))
  deps.terminal.report(lines.join('\n'), { error: { code: 'job-failed', message, hint } })
}

/** For a sweep, the hint is that of the first task that failed. */
async function chooseHint({ environment }: JobsDeps, job: EndedJob): Promise<string | undefined> {
  const { host, status, end, summary, record } = job
  const { isManaged, log } = summary
  if (status.state === 'SETUP_FAILED' || status.state === 'CANCELLED') return end.hint
  const task = summary.failed.find(({ name }) => name === log.task)
  const { state } = task ?? status
  const { exitCode, hint } = task ?? end
  if (state === 'OUT_OF_MEMORY') return memoryHint(summary)
  if (exitCode === KILLED) return `It was killed, possibly for lack of memory. ${memoryHint(summary)}`
  if (record === undefined || state === 'TIMEOUT') return hint
  const { folder, software: source, isInstalled } = record
  const isSimulated = (await listLoginScripts({ environment })).includes(host)
  return (
    explainFileFailure(record, log.text) ??
    explainSoftwareFailure({ exitCode, output: log.text, source, isManaged, isSimulated, host, folder, isInstalled }) ??
    hint
  )
}
