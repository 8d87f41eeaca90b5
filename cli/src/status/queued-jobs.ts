import { join } from 'node:path'
import { parseListedJob, selectJobs } from '@muster/clusters/overview/job-list.ts'
import { formatPendingCause } from '@muster/clusters/queue/pending-reasons.ts'
import { openConnection } from '@muster/jobs/cluster/connection.ts'
import { isLocalCluster } from '@muster/jobs/cluster/local-connection.ts'
import { coordinatorIdentity } from '@muster/protocol/api/pinned-url.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { formatDuration } from '@muster/protocol/format/duration.ts'
import { type ListedJob, MAX_LISTED_JOBS } from '@muster/protocol/wire/clusters/jobs.ts'
import { readIfPresent } from '@muster/runtime/files/read-file.ts'
import { timeoutSignal } from '@muster/runtime/time/clock.ts'
import { isInvited, listSshHosts, sshFilesOf } from '@muster/runtime/workstation/ssh-config.ts'
import type { CliDeps } from '../deps.ts'
import { parseRefreshing } from '../ssh/format-config.ts'
import { withoutWaking } from '../ssh/wake.ts'
import { formatTable } from '../terminal/table.ts'

/** A job's name is known only over ssh. */
type QueuedJob = ListedJob & { readonly name?: string }

/** The first running and waiting jobs of all users. */
export interface QueuedJobs {
  readonly jobs: readonly QueuedJob[]
  /** How many more entries the queue has. */
  readonly more: number
  /** Why the queue could not be read. */
  readonly problem?: string
  readonly hint?: string | undefined
}

/** Allows for ssh's lookup of the head's address, which waits for a coordinator that is down. */
const TIMEOUT_MS = 20_000
/** How often `--watch` lists the jobs. */
const JOBS_INTERVAL_MS = 10_000
const MAX_NAME_CHARS = 40

/** The name under which this computer knows a cluster. A namesake at another coordinator does not count. */
export async function findSshHost(
  { environment }: CliDeps,
  cluster: string,
  server?: string,
): Promise<string | undefined> {
  if (await isLocalCluster({ environment }, cluster)) return cluster
  const config = join(environment.home, '.ssh', 'config')
  const matches: string[] = []
  for (const host of await listSshHosts(config)) {
    if (await isInvited(environment.home, host)) continue
    const { reference = host, server: own } = parseRefreshing(await readIfPresent(sshFilesOf(config, host).entry))
    const isElsewhere =
      server !== undefined && own !== undefined && coordinatorIdentity(own) !== coordinatorIdentity(server)
    if (reference === cluster && !isElsewhere) matches.push(host)
  }
  return matches.includes(cluster) ? cluster : matches[0]
}

/** Reads the queue over ssh, without a prompt. A failure is part of the result. */
export async function readQueuedJobs(deps: CliDeps, host: string): Promise<QueuedJobs> {
  const limit = timeoutSignal(deps.clock, TIMEOUT_MS, deps.signal)
  try {
    await using connection = await openConnection(
      { ...withoutWaking(deps), terminal: { ...deps.terminal, isInteractive: false } },
      host,
    )
    const queue = await connection.call('list_queue', { limit: MAX_LISTED_JOBS }, limit.signal)
    const jobs = selectJobs(queue.jobs.flatMap(parseJob))
    const total = Object.values(queue.counts).reduce((sum, count) => sum + count, 0)
    return { jobs, more: total > jobs.length ? total - jobs.length : 0 }
  } catch (error) {
    deps.signal.throwIfAborted()
    if (limit.signal.aborted) return { jobs: [], more: 0, problem: `"ssh ${host}" does not respond` }
    if (error instanceof CodedError) return { jobs: [], more: 0, problem: error.message, hint: error.hint }
    throw error
  } finally {
    limit.cancel()
  }
}

/** Reads one cluster's queue repeatedly. Disposing of it cancels a reading that is under way. */
export interface JobReader extends Disposable {
  readonly host: string
  /** Only the first reading is waited for, so that a slow head does not make the rest of the screen look stale. */
  read(): Promise<QueuedJobs>
}

/** Creates a reader, which logs in on first use. */
export function createJobReader(deps: CliDeps, host: string): JobReader {
  const disposed = new AbortController()
  const signal = AbortSignal.any([deps.signal, disposed.signal])
  let latest: Promise<QueuedJobs> | undefined
  let dueAt = Number.NEGATIVE_INFINITY
  return {
    host,
    read() {
      if (latest !== undefined && deps.clock.monotonic() < dueAt) return latest
      dueAt = Number.POSITIVE_INFINITY
      const reading = readQueuedJobs({ ...deps, signal }, host)
      const settle = () => {
        latest = reading
        dueAt = deps.clock.monotonic() + JOBS_INTERVAL_MS
      }
      reading.then(settle, settle)
      latest ??= reading
      return latest
    },
    [Symbol.dispose]: () => disposed.abort(),
  }
}

function parseJob(fields: readonly string[]): readonly QueuedJob[] {
  const job = parseListedJob(fields)
  return job === undefined ? [] : [{ ...job, name: fields.at(-1)?.trim().slice(0, MAX_NAME_CHARS) ?? '' }]
}

/** Formats the jobs as a table. Empty if there are none. */
export function formatQueuedJobs({ terminal, clock }: CliDeps, { jobs, more, problem }: QueuedJobs): string {
  if (problem !== undefined) return `The jobs could not be listed over ssh. ${printable(problem)}`
  if (jobs.length === 0) return ''
  const rows = jobs.map(({ id, user, name = '-', state, since, where, reason }) => [
    id,
    user,
    name,
    state,
    formatDuration(clock.now() - Date.parse(since)),
    where || formatPendingCause(reason),
  ])
  const table = formatTable(terminal, ['JOB', 'USER', 'NAME', 'STATE', 'FOR', 'WHERE OR WHY'], rows)
  return more === 0 ? table : `${table}\nand ${more} more`
}
