import { printable } from '@muster/protocol/encoding/printable.ts'
import { CliError } from '../cli-error.ts'
import type { CliDeps } from '../deps.ts'
import { type Connection, type Report, reconnecting } from './connection.ts'
import { explainWait } from './explain-wait.ts'
import { formatProgress, type JobStatus, needsWorker, parseStatus } from './job-status.ts'
import type { Run } from './runs.ts'
import { followScript } from './scripts.ts'

/** Options of {@link followJob}. */
export interface FollowOptions {
  /** Whether to wait for the job's end. @default true */
  readonly isFollowing?: boolean
  /** Replaces printing the job's output. */
  readonly onOutput?: (stream: 'stdout' | 'stderr', bytes: Uint8Array) => void
  /** Called repeatedly while a notebook's server is running. */
  readonly onNotebook?: (server: { readonly node: string; readonly port: number; readonly token: string }) => void
}

/** A job on a free worker starts before the first delay has passed, and needs no explanation. */
const EXPLAIN_MS = { first: 4000, next: 10_000 } as const

/** Prints a job's output and progress. After a lost connection, it continues at the same byte. @returns its last status */
export async function followJob(
  deps: CliDeps,
  connection: Connection,
  run: Run,
  options: FollowOptions = {},
): Promise<JobStatus> {
  const { terminal, clock, signal } = deps
  const { isFollowing = true, onOutput = terminal.relay, onNotebook } = options
  const offsets = { stdout: 0, stderr: 0 }
  const done = new AbortController()
  let status: JobStatus | undefined
  let progress: string | undefined
  let explained: readonly string[] = []
  let explainAt = clock.monotonic() + EXPLAIN_MS.first

  async function explain(): Promise<void> {
    explainAt = Number.POSITIVE_INFINITY
    const lines = await explainWait({ ...deps, signal: AbortSignal.any([signal, done.signal]) }, connection.host)
    explainAt = clock.monotonic() + EXPLAIN_MS.next
    if (done.signal.aborted || status === undefined || !needsWorker(status) || lines.length === 0) return
    for (const line of lines) if (!explained.includes(line)) terminal.note(`  ${printable(line)}`)
    explained = lines
  }

  function onStatus(next: JobStatus): void {
    if (next.state === 'PENDING' && progress?.startsWith('is running'))
      terminal.warn(`Job ${run.job} was requeued, usually because its worker was lost. Its command will start again.`)
    status = next
    const text = formatProgress(next) ?? progress
    if (text !== progress) terminal.note(`Job ${run.job} ${text}.`)
    progress = text
    if (needsWorker(next) && clock.monotonic() >= explainAt) void explain()
  }

  function onReport([tag, text = '']: Report): void {
    if (tag === 'status') onStatus(parseStatus(text))
    else if (tag === 'stdout' || tag === 'stderr') {
      const bytes = Buffer.from(text, 'base64')
      offsets[tag] += bytes.length
      onOutput(tag, bytes)
    } else if (tag === 'notebook' && status?.state === 'RUNNING') {
      const [, port, token] = /^(\d{1,5}) ([0-9a-f]{48})$/.exec(text) ?? []
      if (token !== undefined && /^\w[\w.-]*$/.test(status.node))
        onNotebook?.({ node: status.node, port: Number(port), token })
    }
  }

  try {
    await reconnecting(deps, connection.host, (onConnected) =>
      connection.stream(followScript(run.name, offsets, isFollowing), signal, (report) => {
        onConnected()
        onReport(report)
      }),
    )
  } finally {
    done.abort()
  }
  if (status === undefined)
    throw new CliError('job-failed', `${connection.host} did not report the status of job ${run.job}`)
  return status
}
