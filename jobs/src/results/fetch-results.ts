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
import type { ResultEntry, ResultOf } from '../cluster/requests.ts'
import { listRuns, type Run } from '../cluster/runs.ts'
import { formatJobCommand } from '../cluster/select-cluster.ts'
import { transfer } from '../cluster/transfer.ts'
import type { JobsDeps } from '../deps.ts'
import { readUpload, removeUpload, saveUpload, type Upload, withFolderLock } from '../laptop/local-state.ts'
import { readUnfetched, removeUnfetched, reportLost, type Unfetched, updateUnfetched } from '../laptop/unfetched.ts'
import { confirm } from './accept-results.ts'
import { deletedFolderOf, hasRecordedExit } from './delete-files.ts'
import { backupsOf, type Delivered, deliverResults, downloadFolderOf } from './deliver-results.ts'
import { completeDownload } from './download.ts'
import { findUnapplied, findUndelivered } from './find-problems.ts'
import { findDeletedInterim, withArrived } from './interim-results.ts'
import { locateProject } from './locate-project.ts'
import type { MergedResults } from './merge-results.ts'
import { formatPaths, type Problem, recordProblems } from './problems.ts'
import { findRecordedPaths } from './recorded-paths.ts'
import { type Release, releaseRun } from './release-run.ts'
import { reportResults } from './report-results.ts'
import { touchEdits } from './touch-edits.ts'

/** What became of a job's results. Paths are relative to the project. */
export interface Results extends MergedResults {
  readonly deleted: readonly string[]
  /** The changes that stay on the cluster until the user accepts them. */
  readonly unfetched: readonly string[]
}

/** The outcome of a fetch. */
export interface Fetched {
  readonly results: Results
  /** What this fetch has found, and no yes can solve. */
  readonly problems: readonly Problem[]
  /** What stays on the cluster until the user says yes, and whether she has said no. */
  readonly waiting?: Problem & { readonly isDeclined: boolean }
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
  /** A sentence that starts the line about the results. */
  readonly heading?: string | undefined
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

/** The outcome for a job that has written nothing. */
export const NOTHING_FETCHED: Fetched = {
  results: { fetched: [], replaced: [], conflicts: [], deleted: [], unfetched: [] },
  problems: [],
}

/** Above either limit, a download needs a confirmation. */
const LARGE = { bytes: 2e9, fileCount: 500_000 } as const
/** Bounds the memory that the list of results takes. */
const MAX_LIST_CHARS = 400e6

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
): Promise<Fetched> {
  const { terminal, signal } = deps
  const hasEnded = endOf(status) !== undefined
  const command = await formatJobCommand(deps, connection.host, `logs ${run.job}${hasEnded ? '' : ' --fetch'}`)
  const named = options.to === undefined ? undefined : followLinks(options.to)
  const project = await locateProject(deps, run.name, named)
  const folder = named ?? project
  if (folder === undefined) {
    // Another command that follows this job may have just fetched them.
    const runs = await listRuns(deps, connection, run.job)
    if (!runs.some(({ name, hasFiles }) => name === run.name && hasFiles)) return NOTHING_FETCHED
    throw new CliError('results-incomplete', `The folder of job ${run.job} is not on this computer, or has moved`, {
      hint: `To fetch its results, run: ${command} --out FOLDER`,
    })
  }
  const fetch = () => fetchInto({ ...options, deps, connection, run, status, hasEnded, command }, folder)
  // The run has one folder of results on the cluster, whichever folder they go to.
  const outcome = await withFolderLock(deps, run.name, fetch).catch((cause: unknown) => {
    // Its own next step is the one that helps.
    if (cause instanceof StoredDataError) throw cause
    const hint = `The results are still on the cluster. To fetch them, run: ${command}`
    if (signal.aborted) terminal.warn(hint)
    if (signal.aborted || !(cause instanceof CliError || systemCode(cause) !== undefined)) throw cause
    throw new CliError('job-failed', `Cannot fetch the results: ${messageOf(cause)}`, {
      cause,
      hint: [cause instanceof CliError && cause.hint, hint].filter(Boolean).join(' '),
    })
  })
  if (outcome instanceof CliError) throw outcome
  return outcome
}

/** @returns an error if only some of the results have arrived */
async function fetchInto(fetch: Fetch, folder: string): Promise<Fetched | CliError> {
  const { deps, run, hasEnded } = fetch
  // Read under the lock, because an earlier fetch may have updated it.
  const recorded = await readUpload(deps, run.name)
  const origin = recorded?.project.folder === folder ? recorded : undefined
  const unfetched = origin && (await readUnfetched(deps, run.name))
  // All else has arrived before, and she may have changed or deleted it since.
  const only = unfetched?.pending?.paths
  // Giving up the results that wait selects none of them.
  const selected = fetch.discard === true && (only !== undefined || unfetched?.isTooLarge) ? [] : only
  const collected = await collect(fetch, selected)
  if (collected === 'lost') return await reportLost(deps, run.name, run.job)
  if (collected === 'fetched') {
    await forget(deps, run)
    return NOTHING_FETCHED
  }
  const target = { folder, isOwn: origin !== undefined }
  const prompts = watchPrompts(fetch, unfetched)
  const size = await findDeclinedSize(prompts.deps, fetch, collected)
  if (size !== undefined) {
    const isDeclined = prompts.isDeclined()
    if (origin && hasEnded) await updateUnfetched(deps, run.name, { isTooLarge: true, isDeclined })
    const hint = explainWaiting(fetch, ['--yes'], target)
    return { ...NOTHING_FETCHED, waiting: { message: `${size}, and were not downloaded`, hint, paths: [], isDeclined } }
  }

  const project = { name: '', folder, file: '', stamps: [], versions: [] }
  const upload = origin ?? { project, outside: [], readOnly: [], accept: [], hasTaskFolders: false, listedAt: 0 }
  const isIntact = collected.lost.length === 0
  const mayDelete = hasRecordedExit(fetch.status) && !unfetched?.isCanceled && !upload.hasTaskFolders && isIntact
  const gone = findDeletedInterim(upload, collected.entries, selected)
  const deletions = mayDelete ? listDeletions(collected, gone.names) : []
  const { delivered, missing } = await download({ ...fetch, deps: prompts.deps }, collected, gone.upload, deletions)
  const isFirst = only === undefined
  const { results, problems } = await conclude(fetch, collected, delivered, { ...target, isFirst })

  const outcome = await settle(fetch, collected, {
    origin,
    upload: gone.upload,
    delivered,
    missing,
    isFirst,
    folder,
    isDeclined: prompts.isDeclined(),
  })
  if (!isIntact) return await reportLost(deps, run.name, run.job, formatPaths(collected.lost))
  return outcome instanceof CliError ? outcome : { results, problems, ...outcome }
}

/** What a download has done. */
interface Downloaded extends Pick<Release, 'origin' | 'delivered' | 'isFirst'> {
  readonly upload: Upload
  readonly missing: string | undefined
  readonly folder: string
  readonly isDeclined: boolean
}

/** Lets the cluster delete what has arrived, and records what has not. */
async function settle(
  fetch: Fetch,
  collected: Collected,
  done: Downloaded,
): Promise<Pick<Fetched, 'waiting'> | CliError> {
  const { deps, run, hasEnded } = fetch
  const { origin, delivered, missing, folder, isDeclined } = done
  const paths = delivered.flatMap(({ pending, nameOf }) => pending.map(nameOf))
  const options = [...new Set(delivered.flatMap((one) => one.options))]
  const isComplete = paths.length === 0 || fetch.discard === true
  const mayRelease = hasEnded && missing === undefined
  const isReleased = mayRelease && (await releaseRun(fetch, { ...collected, ...done, isComplete }))
  if (isReleased && isComplete) await forget(deps, run)
  else if (origin !== undefined) {
    await saveUpload(deps, run.name, withArrived(done.upload, delivered))
    if (isReleased)
      await updateUnfetched(deps, run.name, { pending: { paths, options }, isTooLarge: false, isDeclined })
  }
  if (hasEnded !== isReleased || missing !== undefined) return explainIncomplete(fetch, collected, missing)
  if (isComplete) return {}
  const message = `These changes of job ${run.job} stay on the cluster: ${formatPaths(summarize(delivered).unfetched)}`
  const hint = explainWaiting(fetch, options, { folder, isOwn: origin !== undefined })
  return { waiting: { message, hint, paths, isDeclined } }
}

/** Tells whether what still waits does so because she has said no. A prompt that was cut off is no answer. */
function watchPrompts({ deps, accept, allowWrite, yes }: Fetch, unfetched: Unfetched | undefined) {
  const { terminal } = deps
  const hasNewConsent = (accept ?? allowWrite ?? yes) !== undefined
  let isDeclined = terminal.isInteractive || (unfetched?.isDeclined === true && !hasNewConsent)
  const watched = (message: string, signal: AbortSignal) =>
    terminal.confirm(message, signal).catch((error: unknown) => {
      isDeclined = false
      throw error
    })
  return { deps: { ...deps, terminal: { ...terminal, confirm: watched } }, isDeclined: () => isDeclined }
}

/** Describes the size of a download, if that needs a yes and does not get one. */
async function findDeclinedSize(deps: JobsDeps, { yes }: Fetch, { entries }: Collected): Promise<string | undefined> {
  const bytes = sizeOf(entries)
  if (yes === true || (bytes <= LARGE.bytes && entries.length <= LARGE.fileCount)) return undefined
  const size = `The results have ${formatBytes(bytes)} in ${formatCount(entries.length, 'file')}`
  return (await confirm(deps, `${size}. Download them?`)) ? undefined : size
}

const sizeOf = (entries: readonly ResultEntry[]) => entries.reduce((sum, { size = 0 }) => sum + size, 0)

/** The folder that the results go to, and whether the job came from it. */
interface Target {
  readonly folder: string
  readonly isOwn: boolean
}

/** Reports a delivery, and records its problems before the cluster's copy goes. */
async function conclude(
  { deps, connection, run, hasEnded, heading }: Fetch,
  collected: Collected,
  delivered: readonly Delivered[],
  { folder, isOwn, isFirst }: Target & { readonly isFirst: boolean },
): Promise<Fetched> {
  const results = summarize(delivered)
  const [backup, trash] = [join(backupsOf(deps, folder), run.name), deletedFolderOf(deps, run.name)]
  reportResults(deps, { ...results, folder, backup, trash }, heading)
  if (isFirst) reportDifferences(deps, collected)
  if (isFirst && collected.strayFiles.length > 0) {
    const paths = formatPaths(collected.strayFiles)
    deps.terminal.warn(
      `Files written outside the project while job ${run.job} ran stay on ${connection.host}: ${paths}`,
    )
  }
  const [project] = delivered
  if (isFirst && project !== undefined) {
    const { entries, latestTime } = collected
    const timeOf = ({ kind, time = 0 }: ResultEntry) => (kind === 'withheld' ? latestTime : Math.min(time, latestTime))
    const resultsAt = entries.reduce((latest, entry) => Math.max(latest, timeOf(entry)), 0)
    await withFolderLock(deps, folder, async () => touchEdits(project, resultsAt))
  }
  const problems = [
    ...(isFirst && isOwn ? findUnapplied(collected) : []),
    ...findUndelivered(delivered, pathOf),
    ...(isOwn ? await findRecordedPaths(deps, connection.host, folder, results.fetched) : []),
  ]
  if (hasEnded && isOwn) await recordProblems(deps, run.name, problems)
  return { results, problems }
}

function explainIncomplete({ command }: Fetch, { folder }: Collected, missing: string | undefined): CliError {
  if (missing === undefined) {
    const hint = `To fetch the rest later, run: ${command}`
    return new CliError('results-incomplete', "Something is still writing to this job's folder", { hint })
  }
  return new CliError('job-failed', `Cannot fetch all results: ${missing}`, {
    hint: `They are still on the cluster, in ${folder}. Copy them from there under other names, or fetch them to another disk: ${command} --out FOLDER`,
  })
}

/** @param interim - the results of earlier fetches that are gone, which a purge can cause too */
function listDeletions({ entries, isAsAtExit }: Collected, interim: readonly string[]): readonly string[] {
  const reported = entries.filter(({ kind }) => kind === 'deleted').map(({ path }) => path)
  return isAsAtExit ? [...reported, ...interim] : reported
}

/** Says how to fetch the results that wait for the user's yes, or to give them up. */
function explainWaiting({ command, hasEnded }: Fetch, options: readonly string[], target: Target): string {
  const logs = target.isOwn ? command : `${command} --out ${quoteForDisplay(target.folder)}`
  const discard = hasEnded && target.isOwn ? ` To give them up, run "${command} --discard".` : ''
  return printable(`To apply them, run "${[logs, ...options].join(' ')}".${discard}`)
}

async function forget(deps: JobsDeps, { name }: Run): Promise<void> {
  await removeUnfetched(deps, name)
  await removeUpload(deps, name)
}

/** Names a path of a delivery relative to the project. */
function pathOf({ destination: { name, file } }: Delivered, path: string): string {
  return file === '' ? join(name, path) : join(name, path === file ? '' : `../${path}`)
}

function summarize(delivered: readonly Delivered[]): Results {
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

/** Names the results that arrive in another form. No data is missing because of these. */
function reportDifferences({ terminal }: JobsDeps, collected: Collected): void {
  const { entries, collisions, contested, renamed, unfinished, ownFolder } = collected
  const links = formatPaths(entries.filter(({ kind }) => kind === 'outside-link').map(({ path }) => path))
  if (links !== '') terminal.note(`Links to other places on the cluster are not fetched: ${links}`)
  const separate = formatPaths(collisions.filter((path) => !contested.includes(path)))
  if (separate !== '')
    terminal.warn(
      `Several tasks wrote ${separate}, so each version is in ${ownFolder}/TASK/. To let all tasks work in one folder, add --shared-folder`,
    )
  if (renamed.length > 0)
    terminal.warn(`Names that are not valid UTF-8 are changed, here and for the next job, to ${formatPaths(renamed)}`)
  // Such a file stays at its path, because it may be a checkpoint. But a script may also mistake it for a result.
  if (unfinished.length > 0) {
    terminal.warn(
      `Tasks that did not complete wrote ${formatPaths(unfinished)}. These files may be incomplete, and --retry starts from them, so check them first.`,
    )
  }
}

async function download(
  { deps, connection, run, hasEnded, to, yes = false, accept = [], allowWrite = [] }: Fetch,
  collected: Collected,
  upload: Upload,
  deletions: readonly string[],
) {
  const { entries } = collected
  if (entries.length === 0 && deletions.length === 0) return { delivered: [], missing: undefined }
  const bytes = sizeOf(entries)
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
