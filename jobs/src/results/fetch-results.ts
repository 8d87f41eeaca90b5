import { existsSync } from 'node:fs'
import { mkdir, rm } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { quoteForDisplay } from '@muster/protocol/encoding/shell-quote.ts'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { formatBytes } from '@muster/protocol/format/bytes.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { StoredDataError } from '@muster/protocol/stored/stored-error.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { followLinks, withParents } from '@muster/runtime/workstation/inspect-file.ts'
import { reconnecting } from '../cluster/connection.ts'
import type { Connection } from '../cluster/connection-types.ts'
import { endOf, type JobStatus } from '../cluster/job-status.ts'
import { explainPending } from '../cluster/pending-results.ts'
import type { ResultEntry, ResultOf } from '../cluster/requests.ts'
import { listRuns, type Run } from '../cluster/runs.ts'
import { formatJobCommand } from '../cluster/select-cluster.ts'
import { transfer } from '../cluster/transfer.ts'
import type { JobsDeps } from '../deps.ts'
import { readUpload, removeUpload, saveUpload, type Upload, withFolderLock } from '../laptop/local-state.ts'
import { readUnfetched, removeUnfetched, reportLost, updateUnfetched } from '../laptop/unfetched.ts'
import { hasRecordedExit } from './delete-files.ts'
import { type Delivered, deliverResults, downloadFolderOf } from './deliver-results.ts'
import { completeDownload } from './download.ts'
import { findDeletedInterim, withArrived } from './interim-results.ts'
import { locateProject } from './locate-project.ts'
import type { MergedResults } from './merge-results.ts'
import { releaseRun } from './release-run.ts'
import { recordUnseenEdits } from './unseen-edits.ts'

/** What became of a job's results. Paths are relative to the project. */
export interface Results extends MergedResults {
  readonly deleted: readonly string[]
  /** The changes that stay on the cluster until the user accepts them. */
  readonly unfetched: readonly string[]
}

/** Options of {@link fetchResults}. */
export interface FetchOptions {
  /** A folder for the results, instead of the one that the job came from. */
  readonly to?: string | undefined
  /** Whether a very large download or deletion needs no confirmation. */
  readonly yes?: boolean | undefined
  /** The values of --accept and --allow-write. */
  readonly accept?: readonly string[] | undefined
  readonly allowWrite?: readonly string[] | undefined
  /** Whether to give up the results that wait for the user's yes. */
  readonly discard?: boolean | undefined
}

/** One fetch of one run. */
interface Fetch extends FetchOptions {
  readonly deps: JobsDeps
  readonly connection: Connection
  readonly run: Run
  readonly status: JobStatus
  readonly hasEnded: boolean
  /** The command that repeats it. */
  readonly command: string
}

type Collected = Exclude<ResultOf<'collect'>, string> & { readonly entries: readonly ResultEntry[] }

/** The results of a job that has written nothing. */
export const NO_RESULTS: Results = { fetched: [], replaced: [], conflicts: [], deleted: [], unfetched: [] }

/** Above either limit, a download needs a confirmation. */
const LARGE = { bytes: 2e9, fileCount: 500_000 } as const
/** Bounds the memory that the list of results takes. */
const MAX_LIST_CHARS = 400e6
const MAX_NAMED = 5

/**
 * Fetches what a job has written so far. If it has ended and everything has arrived, its files are deleted on
 * the cluster.
 *
 * @throws {CliError}
 */
export async function fetchResults(
  deps: JobsDeps,
  connection: Connection,
  run: Run,
  status: JobStatus,
  options: FetchOptions,
): Promise<Results> {
  const { terminal, signal } = deps
  const hasEnded = endOf(status) !== undefined
  const command = await formatJobCommand(deps, connection.host, `logs ${run.job}${hasEnded ? '' : ' --fetch'}`)
  const named = options.to === undefined ? undefined : followLinks(options.to)
  const project = await locateProject(deps, run.name, named)
  const folder = named ?? project
  if (folder === undefined) {
    // Another command that follows this job may have just fetched them.
    if ((await listRuns(deps, connection, run.job)).some(({ name, hasFiles }) => name === run.name && hasFiles))
      terminal.warn(
        `This job's folder is not on this computer, or has moved. To fetch its results, run: ${command} --out FOLDER`,
      )
    return NO_RESULTS
  }
  const fetch = () => fetchInto({ ...options, deps, connection, run, status, hasEnded, command }, folder)
  // The run has one folder of results on the cluster, whichever folder they go to.
  const outcome = await withFolderLock(deps, run.name, fetch).catch((cause: unknown) => {
    // Its own next step is the one that helps.
    if (cause instanceof StoredDataError) throw cause
    const isDeclined = cause instanceof CliError && cause.code === 'declined'
    const hint = `The results are still on the cluster. To fetch them, run: ${command}${isDeclined ? ' --yes' : ''}`
    if (signal.aborted) terminal.warn(hint)
    if (signal.aborted || !(cause instanceof CliError || systemCode(cause) !== undefined)) throw cause
    if (isDeclined) throw new CliError('declined', cause.message, { hint })
    throw new CliError('job-failed', `Cannot fetch the results: ${messageOf(cause)}`, { cause, hint })
  })
  if (outcome instanceof CliError) throw outcome
  return outcome
}

/** @returns an error if only some of the results have arrived */
async function fetchInto(fetch: Fetch, folder: string): Promise<Results | CliError> {
  const { deps, run, hasEnded, command } = fetch
  // Read under the lock, because an earlier fetch may have updated it.
  const recorded = await readUpload(deps, run.name)
  const origin = recorded?.project.folder === folder ? recorded : undefined
  const unfetched = origin && (await readUnfetched(deps, run.name))
  // All else has arrived before, and she may have changed or deleted it since.
  const only = unfetched?.pending?.paths
  const selected = selectPaths(fetch, only)
  const collected = await collect(fetch, selected)
  if (collected === 'lost') return await reportLost(deps, run.name, run.job)
  if (collected === 'fetched') {
    await forget(deps, run)
    return NO_RESULTS
  }
  if (only === undefined) reportDifferences(deps, collected)
  const project = { name: '', folder, file: '', stamps: [], versions: [] }
  const upload = origin ?? { project, outside: [], readOnly: [], accept: [], hasTaskFolders: false, listedAt: 0 }
  const isIntact = collected.lost.length === 0
  const mayDelete = hasRecordedExit(fetch.status) && !unfetched?.isCanceled && !upload.hasTaskFolders && isIntact
  const gone = findDeletedInterim(upload, collected.entries, selected)
  const deletions = mayDelete ? listDeletions(collected, gone.names) : []
  const { delivered, missing } = await download(fetch, collected, gone.upload, deletions)
  const results = summarize(delivered)
  warnAboutUnfinished(deps, collected)
  if (only === undefined) await recordUnseenEdits(deps, delivered, collected)

  const paths = delivered.flatMap(({ pending, nameOf }) => pending.map(nameOf))
  const options = [...new Set(delivered.flatMap((one) => one.options))]
  const isComplete = paths.length === 0 || fetch.discard === true
  const release = { ...collected, origin, delivered, isComplete, isFirst: only === undefined }
  const isReleased = hasEnded && missing === undefined && (await releaseRun(fetch, release))
  if (isReleased && isComplete) await forget(deps, run)
  else if (origin !== undefined) {
    await saveUpload(deps, run.name, withArrived(gone.upload, delivered))
    if (isReleased) await updateUnfetched(deps, run.name, { pending: { paths, options } })
  }
  if (!isComplete) await warnAboutPending(fetch, results, options, { folder, isOwn: origin !== undefined })
  if (!isIntact) return await reportLost(deps, run.name, run.job, formatPaths(collected.lost))
  if (missing === undefined) return results
  return new CliError('job-failed', `Cannot fetch all results: ${missing}`, {
    hint: `They are still on the cluster, in ${collected.folder}. Copy them from there under other names, or fetch them to another disk: ${command} --out FOLDER`,
  })
}

/** Giving up the results that wait selects none of them. */
function selectPaths({ discard }: Fetch, pending: readonly string[] | undefined): readonly string[] | undefined {
  return discard === true && pending !== undefined ? [] : pending
}

/** @param interim - the results of earlier fetches that are gone, which a purge can cause too */
function listDeletions({ entries, isAsAtExit }: Collected, interim: readonly string[]): readonly string[] {
  const reported = entries.filter(({ kind }) => kind === 'deleted').map(({ path }) => path)
  return isAsAtExit ? [...reported, ...interim] : reported
}

/** @param target - the folder that the results go to, and whether the job came from it */
async function warnAboutPending(
  { deps, connection, run, hasEnded }: Fetch,
  { unfetched }: Results,
  options: readonly string[],
  target: { readonly folder: string; readonly isOwn: boolean },
): Promise<void> {
  const all = [
    ...(hasEnded ? [] : ['--fetch']),
    ...(target.isOwn ? [] : [`--out ${quoteForDisplay(target.folder)}`]),
    ...options,
  ]
  const next = await explainPending(deps, { host: connection.host, job: run.job }, all)
  deps.terminal.warn(`These changes stay on the cluster: ${formatPaths(unfetched)}. ${next}`)
}

async function forget(deps: JobsDeps, { name }: Run): Promise<void> {
  await removeUnfetched(deps, name)
  await removeUpload(deps, name)
}

function summarize(delivered: readonly Delivered[]): Results {
  const pathOf = ({ destination: { name, file } }: Delivered, path: string) =>
    file === '' ? join(name, path) : join(name, path === file ? '' : `../${path}`)
  const list = (key: 'fetched' | 'replaced' | 'deleted' | 'pending') =>
    delivered.flatMap((one) => one[key].map((path) => pathOf(one, path)))
  const conflicts = delivered.flatMap((one) =>
    one.conflicts.map(({ path, savedAs }) => ({ path: pathOf(one, path), savedAs: pathOf(one, savedAs) })),
  )
  return {
    fetched: list('fetched'),
    replaced: list('replaced'),
    conflicts,
    deleted: list('deleted'),
    unfetched: list('pending'),
  }
}

/** @param only - selects these paths, with what is below them */
function collect({ deps, connection, run }: Fetch, only: readonly string[] | undefined) {
  const selected = new Set(only)
  const isSelected = ({ path, kind }: ResultEntry) =>
    only === undefined || kind === 'withheld' || withParents(path).some((one) => selected.has(one))
  return reconnecting(deps, connection.host, async (): Promise<Collected | 'fetched' | 'lost'> => {
    const entries: ResultEntry[] = []
    let chars = 0
    const result = await connection.call('collect', { name: run.name, only }, deps.signal, (event) => {
      chars += JSON.stringify(event).length
      if (chars > MAX_LIST_CHARS) throw new CliError('job-failed', 'there are too many files. Pack them with tar')
      for (const entry of event.entries) if (isSelected(entry)) entries.push(entry)
    })
    return typeof result === 'string' ? result : { ...result, entries }
  })
}

/** Names what the job has done to its folder that is not done to the user's. */
function reportDifferences({ terminal }: JobsDeps, { entries, collisions, deletedByTasks, renamed }: Collected): void {
  const links = formatPaths(entries.filter(({ kind }) => kind === 'outside-link').map(({ path }) => path))
  if (links !== '') terminal.warn(`Links to other places on the cluster are not fetched: ${links}`)
  if (collisions.length > 0) {
    terminal.warn(
      `Several tasks changed ${formatPaths(collisions)}. Each had its own copy, so each version is in the task's folder in job-*/. To let all tasks work in one folder, add --shared-folder`,
    )
  }
  if (deletedByTasks.length > 0) {
    terminal.warn(
      `Tasks deleted ${formatPaths(deletedByTasks)}. Each had its own copy, so yours stay. To let tasks delete your files, add --shared-folder`,
    )
  }
  if (renamed.length > 0)
    terminal.warn(`Names that are not valid UTF-8 are changed, here and for the next job, to ${formatPaths(renamed)}`)
}

/** Such a file stays at its path, because it may be a checkpoint. But a script may also mistake it for a result. */
function warnAboutUnfinished({ terminal }: JobsDeps, { unfinished }: Collected): void {
  if (unfinished.length === 0) return
  terminal.warn(
    `Tasks that did not complete wrote ${formatPaths(unfinished)}. These files may be incomplete, and --retry starts from them, so check them first.`,
  )
}

async function download(
  { deps, connection, run, hasEnded, to, yes = false, accept = [], allowWrite = [] }: Fetch,
  collected: Collected,
  upload: Upload,
  deletions: readonly string[],
) {
  const { terminal, signal } = deps
  const { entries } = collected
  if (entries.length === 0 && deletions.length === 0) return { delivered: [], missing: undefined }
  const bytes = entries.reduce((sum, { size = 0 }) => sum + size, 0)
  if (!yes && (bytes > LARGE.bytes || entries.length > LARGE.fileCount)) {
    const size = `The results have ${formatBytes(bytes)} in ${formatCount(entries.length, 'file')}`
    if (!terminal.isInteractive || !(await terminal.confirm(`${size}. Download them?`, signal)))
      throw new CliError('declined', `${size}, and were not downloaded`)
  }
  // It stays after an interruption, so that rsync continues.
  const target = downloadFolderOf(upload.project.folder, run.name)
  const needsRsync = entries.some(({ kind, content }) => kind === 'file' && content === undefined)
  if (!needsRsync) await rm(target, { recursive: true, force: true })
  // A project that has just been moved must not be created again.
  if (!existsSync(target)) await mkdir(target, { recursive: to !== undefined })
  if (needsRsync) {
    await transfer(deps, connection, {
      label: 'Downloading',
      // Links are not requested, because rsync has had flaws that let a server write through them.
      args: ['-r', '--delete', `${connection.host}:${collected.folder}/results/`, '.'],
      folder: target,
      expectedBytes: bytes,
      maxBytes: bytes + LARGE.bytes,
    })
  }
  const missing = completeDownload(target, entries, hasEnded)
  // A file that seems deleted may have been renamed to one that is missing.
  const deleted = missing === undefined ? deletions : []
  const named = accept.map((path) => resolve(followLinks(deps.environment.workingFolder), path))
  const delivered = await deliverResults(
    deps,
    upload,
    { run: run.name, job: run.job, ownFolder: collected.ownFolder, deleted, allowWrite },
    { accept: [...upload.accept, ...named], yes, listedAt: upload.listedAt },
  )
  return { delivered, missing }
}

/** It gives no count, because the cluster sends only the start of a long list. */
function formatPaths(paths: readonly string[]): string {
  return printable(paths.slice(0, MAX_NAMED).join(', ')) + (paths.length > MAX_NAMED ? ' and more' : '')
}
