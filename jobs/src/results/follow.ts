import { printable } from '@muster/protocol/encoding/printable.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { reconnecting } from '../cluster/connection.ts'
import type { Connection } from '../cluster/connection-types.ts'
import {
  endOf,
  explainPendingChildren,
  formatProgress,
  formatTasks,
  type JobStatus,
  needsWorker,
  sanitizeStatus,
  type TaskCounts,
} from '../cluster/job-status.ts'
import { LOCALHOST } from '../cluster/local-connection.ts'
import { createProgress } from '../cluster/progress.ts'
import type { EventOf } from '../cluster/requests.ts'
import type { Run } from '../cluster/runs.ts'
import type { JobsDeps, WaitExplanation } from '../deps.ts'
import { explainByNotices } from './wait-reasons.ts'

/** `setup` has the messages about a job's software and data. */
type Stream = 'setup' | 'stdout' | 'stderr'

/** Options of {@link followJob}. */
export interface FollowOptions {
  /** Waits for the job's `end`, for its `session` to be ready, or not at all. @default 'end' */
  readonly until?: 'end' | 'session' | 'once'
  /** Shows only the log of this task of a sweep. */
  readonly task?: string
  /** The bytes and the state that were shown. It is updated, so that another call can continue. */
  readonly seen?: Record<Stream, number> & { state?: string | undefined; firstOutput?: number }
  /** Whether this command supplies the job's input, which stays open while it follows. */
  readonly hasInput?: boolean
  /** Whether any outage of the head or its queue ends the wait, even one that may pass. */
  readonly failsFast?: boolean
  /** Replaces printing the job's output. */
  readonly onOutput?: (stream: 'stdout' | 'stderr', bytes: Uint8Array) => void
  /** Called repeatedly while a notebook's server is running. */
  readonly onNotebook?: (server: { readonly node: string; readonly port: number; readonly token: string }) => void
}

/** A job's status after its output was shown. */
export interface FollowedStatus extends JobStatus {
  /** Whether a file or a pipe has got the output of an interrupted attempt too. */
  readonly hasRepeatedOutput?: boolean
}

/** Time in which a job starts on a free worker. Until then, it is not said to wait. */
const START_MS = 1500
/** Delays between requests to the coordinator about why a job waits. */
const EXPLAIN_MS = { first: 4000, next: 10_000 } as const

/** Time for which all children of a job may be pending before that is reported. */
const PENDING_CHILDREN_MS = 60_000
const MAX_REMEMBERED_LINES = 1000

const isUnavailable = ({ state }: JobStatus) => state === 'UNAVAILABLE'

/** Returns a filter that passes each line once. A sweep's tasks all report the same problem with its software. */
function createRepeatFilter(): (bytes: Buffer) => Buffer {
  const lines = new Set<string>()
  const isNew = (line: string) => !lines.has(line) && (lines.size >= MAX_REMEMBERED_LINES || lines.add(line))
  return (bytes) =>
    Buffer.from(
      bytes
        .toString('latin1')
        .split(/(?<=\n)/)
        .filter(isNew)
        .join(''),
      'latin1',
    )
}

/**
 * Prints a job's output and progress. After a lost connection, it continues at the same byte.
 *
 * @returns its last status
 * @throws {CliError} not-ready - no worker can start for it, or the queue is down; the job stays queued
 */
export async function followJob(
  deps: JobsDeps,
  connection: Connection,
  run: Run,
  options: FollowOptions = {},
): Promise<FollowedStatus> {
  const { terminal, clock, signal } = deps
  const { until = 'end', task = '', failsFast = false, onOutput = terminal.relay, onNotebook } = options
  const { seen = { setup: 0, stdout: 0, stderr: 0 } } = options
  using progress = createProgress(deps)
  const dropRepeats = createRepeatFilter()
  const done = new AbortController()
  let status: JobStatus | undefined
  let notices: { readonly first: readonly string[]; readonly latest: readonly string[] } | undefined
  /** Whether the job needed a worker when the queue last responded. */
  let wasWaiting = false
  let refused: CliError | undefined
  let explained: readonly string[] = []
  const startedAt = clock.monotonic()
  let explainAt = startedAt + EXPLAIN_MS.first

  /** Returns why the wait ends now, if it does. */
  function findDeadEnd({ refusal, outage }: WaitExplanation, isQueueDown: boolean): string | undefined {
    // A job that has started runs to its end without the queue.
    const isStuck = isQueueDown && wasWaiting && outage?.isPermanent === true
    if (isStuck || (failsFast && (isQueueDown || outage !== undefined)))
      return `Job ${run.job} cannot start: ${outage?.message ?? 'the batch system is not responding on the head'}`
    return refusal === undefined || isQueueDown ? undefined : `No worker can start for job ${run.job}: ${refusal}`
  }

  async function explain(): Promise<void> {
    explainAt = Number.POSITIVE_INFINITY
    const known = await deps.explainWait(connection.host, run.job, AbortSignal.any([signal, done.signal]))
    const explanation = known ?? explainByNotices(notices?.latest ?? [], notices?.first ?? [])
    explainAt = clock.monotonic() + EXPLAIN_MS.next
    if (done.signal.aborted || status === undefined || !(isUnavailable(status) || needsWorker(status))) return
    const deadEnd = findDeadEnd(explanation, isUnavailable(status))
    if (deadEnd !== undefined) {
      const hint = 'The job stays in the queue, and starts once that is fixed.'
      refused = new CliError('not-ready', printable(deadEnd), failsFast ? {} : { hint })
      return done.abort()
    }
    const { lines } = explanation
    if (lines.length === 0) return
    for (const line of lines) if (!explained.includes(line)) terminal.note(`  ${printable(line)}`)
    explained = lines
  }

  function onStatus(next: JobStatus): void {
    status = next
    if (task !== '') return
    if (next.state === 'PENDING' && next.reason !== 'JobHeld' && seen.state?.startsWith('is running'))
      terminal.warn(`Job ${run.job} was requeued, usually because its worker was lost.`)
    const mayStartAtOnce = until !== 'once' && needsWorker(next) && clock.monotonic() < startedAt + START_MS
    const text = (mayStartAtOnce ? undefined : formatProgress(next)) ?? seen.state
    if (text !== seen.state) terminal.note(`Job ${run.job} ${text}.`)
    seen.state = text
    if (next.tasks !== undefined && endOf(next) === undefined) showTasks(next.tasks)
    if (!isUnavailable(next)) wasWaiting = needsWorker(next)
    if ((isUnavailable(next) || wasWaiting) && clock.monotonic() >= explainAt) void explain()
    showChildren(next)
  }

  let childrenDueAt = startedAt + (until === 'once' ? 0 : PENDING_CHILDREN_MS)
  function showChildren(next: JobStatus): void {
    const message = explainPendingChildren(next)
    if (message === undefined) childrenDueAt = clock.monotonic() + PENDING_CHILDREN_MS
    else if (clock.monotonic() >= childrenDueAt) {
      childrenDueAt = Number.POSITIVE_INFINITY
      terminal.note(`Job ${run.job}: ${message}`)
    }
  }

  function showTasks(tasks: TaskCounts): void {
    const ended = tasks.done + tasks.failed
    const line = `Job ${run.job}: ${formatTasks(tasks)}`
    if (until === 'once') terminal.note(`${line}.`)
    else if (ended + tasks.running > 0) progress.update(line, ended, tasks.total, tasks.running)
  }

  function show(stream: Stream, bytes: Buffer): void {
    if (stream === 'setup') {
      const unseen = status?.tasks === undefined ? bytes : dropRepeats(bytes)
      if (unseen.length > 0) progress.excludeSetup()
      terminal.relay('stderr', unseen)
    } else onOutput(stream, bytes)
  }

  function onEvent(event: EventOf<'follow'>): void {
    if ('stream' in event) {
      const bytes = Buffer.from(event.data, 'base64')
      if (event.stream === 'stdout') seen.firstOutput ??= event.offset - bytes.length
      seen[event.stream] = event.offset
      show(event.stream, bytes)
      return
    }
    const { state, node } = event.status
    notices = { first: notices?.first ?? event.notices, latest: event.notices }
    onStatus(sanitizeStatus(event.status))
    const [, port, token] = /^(\d{1,5}) ([0-9a-f]{48})$/.exec(event.notebook) ?? []
    if (state === 'RUNNING' && token !== undefined && /^\w[\w.-]*$/.test(node))
      onNotebook?.({ node: event.isPlain ? LOCALHOST : node, port: Number(port), token })
  }

  try {
    await reconnecting(deps, connection.host, (onConnected) => {
      const offsets = { setup: seen.setup, stdout: seen.stdout, stderr: seen.stderr }
      const params = { name: run.name, until, task, hasInput: options.hasInput === true, offsets }
      return connection.call('follow', params, AbortSignal.any([signal, done.signal]), (event) => {
        onConnected()
        onEvent(event)
      })
    })
  } catch (error) {
    throw refused ?? error
  } finally {
    done.abort()
  }
  if (status === undefined && task !== '') {
    throw new CliError('not-found', `Job ${run.job} has no task "${task}"`, {
      hint: 'A task is named after its value, or its file without the extension. You can also give its number.',
    })
  }
  if (status === undefined)
    throw new CliError('job-failed', `${connection.host} did not report the status of job ${run.job}`)
  const isRepeated = (seen.firstOutput ?? Number.POSITIVE_INFINITY) < (status.freshOffset ?? 0)
  return isRepeated && terminal.columns === undefined ? { ...status, hasRepeatedOutput: true } : status
}
