import { existsSync } from 'node:fs'
import { HOUR_MS } from '@muster/protocol/time/units.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { isLocked } from '@muster/runtime/workstation/file-lock.ts'
import { pathBelow } from '@muster/runtime/workstation/inspect-file.ts'
import { listHosts, openConnection } from '../cluster/connection.ts'
import type { Connection } from '../cluster/connection-types.ts'
import { endOf, type JobStatus, sanitizeStatus } from '../cluster/job-status.ts'
import type { ResultOf } from '../cluster/requests.ts'
import type { JobsDeps } from '../deps.ts'
import { projectOf, readUpload, statePath } from '../laptop/local-state.ts'
import { identify } from '../laptop/project-state.ts'
import { listUnfetched, readUnfetched, reportLost, type Unfetched, updateUnfetched } from '../laptop/unfetched.ts'
import { type FetchOptions, fetchResults } from './fetch-results.ts'
import { formatWarning } from './problems.ts'

/** Results of an earlier job that the project lacks. */
export interface WaitingResults {
  /** The run's name, which unlike a job ID never repeats. */
  readonly run: string
  readonly host: string
  readonly job: string
  /** Relative to the project. Empty if they are unknown, or if all results wait. */
  readonly paths: readonly string[]
  /** The options of `muster logs JOB` that accept them. Without any, a warning has given the reason. */
  readonly options: readonly string[]
}

/** The options of the new run that also answer the questions about earlier results. */
export type Consents = Pick<FetchOptions, 'accept' | 'allowWrite' | 'yes'>

type Lacking = Pick<WaitingResults, 'paths' | 'options'>

interface EndedRun {
  readonly connection: Connection
  /** Null if the run's folder is gone. */
  readonly status: JobStatus | null
}

/** Time in which another target than the new run's must respond, and the pause after it has not. */
const OTHER_TARGET_MS = { timeout: 15_000, pause: HOUR_MS } as const

/**
 * Fetches the results of a project's jobs that have ended, oldest first, and without their output. It makes no request if
 * there are none to check. The caller must not hold the project's lock.
 *
 * @returns what the project still lacks. What can never arrive, such as lost results, is returned only once
 */
export async function fetchFinished(
  deps: JobsDeps,
  connection: Connection,
  root: string,
  consents: Consents = {},
): Promise<readonly WaitingResults[]> {
  const records = (await listUnfetched(deps)).filter((record) => !record.isLost && mayBelongTo(root, record))
  const due = records.filter((record) => isDue(deps, record, consents))
  const ended = new Map<string, EndedRun>()
  await using others = new AsyncDisposableStack()
  for (const [host, group] of Map.groupBy(due, (record) => record.host)) {
    const isOther = host !== connection.host
    const target = isOther ? others.use(await connectUnattended(deps, host)) : connection
    for (const { name, status } of await listEnded(deps, target, group, isOther))
      ended.set(name, { connection: target, status: status && sanitizeStatus(status) })
  }
  const waiting: WaitingResults[] = []
  for (const { run, host, job } of records) {
    const lacking = await settle(deps, root, run, ended.get(run), consents)
    if (lacking !== undefined) waiting.push({ run, host, job, ...lacking })
  }
  return waiting
}

/** Fetches one run if it has ended, and returns what the project then lacks of it. */
async function settle(
  deps: JobsDeps,
  root: string,
  run: string,
  ended: EndedRun | undefined,
  consents: Consents,
): Promise<Lacking | undefined> {
  // Another command may have fetched it meanwhile.
  const record = await readUnfetched(deps, run)
  const known = findWaiting(record) ?? (isUnchecked(deps, record) ? { paths: [], options: [] } : undefined)
  if (record === undefined || (ended ?? known) === undefined || !(await belongsTo(deps, root, record))) return undefined
  if (ended === undefined) return known
  const paths = await fetchOne(deps, record, ended, consents)
  return findWaiting(await readUnfetched(deps, run)) ?? (paths && { paths, options: [] })
}

async function connectUnattended(deps: JobsDeps, host: string): Promise<Connection> {
  const isForeign = !(await listHosts(deps)).includes(host)
  return await openConnection({ ...deps, terminal: { ...deps.terminal, isInteractive: false } }, host, { isForeign })
}

/** A project may have moved, and one inside another shares its files. */
function mayBelongTo(root: string, { folder }: Unfetched): boolean {
  return pathBelow(root, folder) !== undefined || pathBelow(folder, root) !== undefined || !existsSync(folder)
}

/** Another folder at the same path, such as a new clone, does not count. */
async function belongsTo(deps: JobsDeps, root: string, { run, folder }: Unfetched): Promise<boolean> {
  const upload = await readUpload(deps, run)
  if (upload?.identity === undefined) return upload !== undefined && existsSync(folder)
  return [root, folder].some((path) => identify(path) === upload.identity)
}

function findWaiting(record: Unfetched | undefined): Lacking | undefined {
  if (record?.isTooLarge) return { paths: record.pending?.paths ?? [], options: ['--yes'] }
  return record?.pending
}

function isUnchecked({ clock }: JobsDeps, record: Unfetched | undefined): boolean {
  return record?.unreachableAt !== undefined && clock.now() - record.unreachableAt < OTHER_TARGET_MS.pause
}

/** Results that wait are fetched again only if this run can bring a new answer. */
function isDue({ terminal }: JobsDeps, record: Unfetched, { accept = [], allowWrite = [], yes }: Consents): boolean {
  const options = findWaiting(record)?.options
  if (options === undefined || (terminal.isInteractive && !record.isDeclined)) return true
  const given = { '--accept': accept.length > 0, '--allow-write': allowWrite.length > 0, '--yes': yes === true }
  return Object.entries(given).some(([name, isGiven]) => isGiven && options.some((one) => one.startsWith(name)))
}

/** A target that the new run does not use may be off or gone, so it gets one short attempt. */
async function listEnded(
  deps: JobsDeps,
  connection: Connection,
  records: readonly Unfetched[],
  isOther: boolean,
): Promise<ResultOf<'list_ended'>> {
  const { clock, terminal, signal } = deps
  if (isOther && records.every((record) => isUnchecked(deps, record))) return []
  const limit = isOther ? AbortSignal.any([signal, AbortSignal.timeout(OTHER_TARGET_MS.timeout)]) : signal
  const names = records.map(({ run }) => run)
  const listed = await connection.call('list_ended', { names }, limit).catch((error: unknown) => {
    if (!isOther || signal.aborted || !(limit.aborted || error instanceof CliError)) throw error
    terminal.warn(`Cannot reach ${connection.host}, which may have results of this project's earlier jobs.`)
  })
  for (const { run, unreachableAt } of records)
    if (listed === undefined || unreachableAt)
      await updateUnfetched(deps, run, { unreachableAt: listed ? 0 : clock.now() })
  return listed?.filter(({ name }) => names.includes(name)) ?? []
}

/** @returns the paths that are lacking for another reason than a yes */
async function fetchOne(
  deps: JobsDeps,
  { run: name, job }: Unfetched,
  { connection, status }: EndedRun,
  consents: Consents,
): Promise<readonly string[] | undefined> {
  try {
    if (status === null) throw await reportLost(deps, name, job)
    if (isLocked(statePath(deps, projectOf(deps, name))))
      deps.terminal.note(`Waiting for another command that is fetching job ${job}…`)
    const heading = `Job ${job} ${endOf(status)?.message}`
    const { accept, allowWrite, yes } = consents
    const options = { accept, allowWrite, yes, heading }
    const { problems } = await fetchResults(deps, connection, { name, job, hasFiles: true }, status, options)
    for (const problem of problems) deps.terminal.warn(formatWarning(problem))
    const lacking = problems.filter(({ isConflict }) => !isConflict)
    return lacking.length > 0 ? lacking.flatMap(({ paths }) => paths) : undefined
  } catch (error) {
    if (!(error instanceof CliError) || deps.signal.aborted) throw error
    deps.terminal.warn(formatWarning(error))
    return []
  }
}
