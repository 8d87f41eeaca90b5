import { existsSync } from 'node:fs'
import { mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { formatBytes } from '@muster/protocol/format/bytes.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { pathsIn } from '@muster/runtime/workstation/inspect-file.ts'
import { type Connection, reconnecting, request } from '../cluster/connection.ts'
import type { ResultEntry, ResultOf } from '../cluster/requests.ts'
import { listRuns, type Run } from '../cluster/runs.ts'
import { formatJobCommand } from '../cluster/select-cluster.ts'
import { transfer } from '../cluster/transfer.ts'
import type { JobsDeps } from '../deps.ts'
import { localStamp, readCarriedState, saveCarriedState } from '../laptop/carried-state.ts'
import {
  projectOf,
  projectOnCluster,
  readUpload,
  removeUpload,
  saveUpload,
  statePath,
  type Upload,
  withFolderLock,
} from '../laptop/local-state.ts'
import { acceptResults, type Results } from './accept-results.ts'
import { carryResults } from './carry-results.ts'
import { completeDownload } from './download.ts'
import { WIDEN_PROJECT } from './explain-files.ts'

/** Options of {@link fetchResults}. */
export interface FetchOptions {
  /** A folder for the results, instead of the one that the job came from. */
  readonly to?: string | undefined
  /** See {@link acceptResults}. */
  readonly isAttended?: boolean
  /** Whether a very large download needs no confirmation. */
  readonly yes?: boolean | undefined
}

/** One fetch of one run. */
interface Fetch extends FetchOptions {
  readonly deps: JobsDeps
  readonly connection: Connection
  readonly run: Run
  readonly hasEnded: boolean
  /** The command that repeats it. */
  readonly command: string
}

type Collected = NonNullable<ResultOf<'collect'>> & { readonly entries: readonly ResultEntry[] }

/** The results of a job that has written nothing. */
export const NO_RESULTS: Results = { fetched: [], replaced: [], conflicts: [] }

/** Above either limit, a download needs a confirmation. */
const LARGE = { bytes: 2e9, fileCount: 500_000 } as const
/** Bounds the memory that the list of results takes. */
const MAX_LIST_CHARS = 400e6
const MAX_NAMED = 5
/** For how many of a project's jobs the files that they replaced are kept. */
const KEPT_BACKUPS = 5

/**
 * Fetches what a job has written so far. If it has ended and everything has arrived, the results become the state that
 * the project's next job continues from, and its other files are deleted on the cluster.
 *
 * @throws {CliError}
 */
export async function fetchResults(
  deps: JobsDeps,
  connection: Connection,
  run: Run,
  hasEnded: boolean,
  options: FetchOptions,
): Promise<Results> {
  const { terminal, signal } = deps
  const command = await formatJobCommand(deps, connection.host, `logs ${run.job}${hasEnded ? '' : ' --fetch'}`)
  const folder = options.to ?? (await readUpload(deps, run.name))?.folder
  if (folder === undefined || (options.to === undefined && !existsSync(folder))) {
    // Another command that follows this job may have just fetched them.
    if ((await listRuns(deps, connection, run.job)).some(({ name, hasFiles }) => name === run.name && hasFiles))
      terminal.warn(`This job's folder is not on this computer. To fetch its results, run: ${command} --out FOLDER`)
    return NO_RESULTS
  }
  const fetch = () => fetchInto({ ...options, deps, connection, run, hasEnded, command }, folder)
  // The run has one folder of results on the cluster, whichever folder they go to.
  const outcome = await withFolderLock(deps, run.name, () => withFolderLock(deps, folder, fetch)).catch(
    (cause: unknown) => {
      const isDeclined = cause instanceof CliError && cause.code === 'declined'
      const hint = `The results are still on the cluster. To fetch them, run: ${command}${isDeclined ? ' --yes' : ''}`
      if (signal.aborted) terminal.warn(hint)
      if (signal.aborted || !(cause instanceof CliError || systemCode(cause) !== undefined)) throw cause
      if (isDeclined) throw new CliError('declined', cause.message, { hint })
      throw new CliError('job-failed', `Cannot fetch the results: ${messageOf(cause)}`, { cause, hint })
    },
  )
  if (outcome instanceof CliError) throw outcome
  return outcome
}

/** @returns an error if only some of the results have arrived */
async function fetchInto(fetch: Fetch, folder: string): Promise<Results | CliError> {
  const { deps, run, hasEnded, command } = fetch
  // Read under the lock, because an earlier fetch may have updated it.
  const recorded = await readUpload(deps, run.name)
  const origin = recorded?.folder === folder ? recorded : undefined
  const collected = await collect(fetch)
  if (collected === undefined) return NO_RESULTS
  reportDifferences(deps, collected, origin)
  const upload = origin ?? { folder, stamps: new Map(), produced: new Set(), listedAt: 0 }
  const { results, missing } = await download(fetch, collected, upload)
  warnAboutUnfinished(deps, collected)
  if (hasEnded && missing === undefined && (await release(fetch, collected, origin, results))) return results

  // The next fetch may replace what this one has brought.
  if (origin !== undefined) {
    const stamps = new Map([
      ...origin.stamps,
      ...results.fetched.map((path) => [path, localStamp(folder, path)] as const),
    ])
    await saveUpload(deps, run.name, { ...origin, stamps, produced: origin.produced.union(new Set(results.fetched)) })
  }
  if (missing === undefined) return results
  return new CliError('job-failed', `Cannot fetch all results: ${missing}`, {
    hint: `They are still on the cluster, in ${collected.folder}. Copy them from there under other names, or fetch them to another disk: ${command} --out FOLDER`,
  })
}

function collect({ deps, connection, run }: Fetch): Promise<Collected | undefined> {
  return reconnecting(deps, connection.host, async () => {
    const entries: ResultEntry[] = []
    let chars = 0
    const result = await connection.call('collect', { name: run.name }, deps.signal, (event) => {
      chars += JSON.stringify(event).length
      if (chars > MAX_LIST_CHARS) throw new CliError('job-failed', 'there are too many files. Pack them with tar')
      for (const entry of event.entries) entries.push(entry)
    })
    return result === null ? undefined : { ...result, entries }
  })
}

/** Names what the job has done to its folder that is not done to the user's. */
function reportDifferences({ terminal }: JobsDeps, collected: Collected, upload: Upload | undefined): void {
  const { entries, outside, renamed } = collected
  const list = (some: readonly ResultEntry[]) => formatPaths(some.map(({ path }) => path))
  const links = list(entries.filter(({ kind }) => kind === 'outside-link'))
  const deleted = list(entries.filter(({ kind, path }) => kind === 'deleted' && upload?.stamps.has(path)))
  if (links !== '') terminal.warn(`Links to other places on the cluster are not fetched: ${links}`)
  if (outside.length > 0)
    terminal.warn(
      `What the job wrote above its folder comes back in ${printable(outside.join(', '))}. ${WIDEN_PROJECT}`,
    )
  if (deleted !== '') terminal.note(`The job deleted files that are kept here: ${deleted}`)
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
  { deps, connection, run, hasEnded, yes, isAttended }: Fetch,
  collected: Collected,
  upload: Upload,
) {
  const { terminal, signal } = deps
  const { entries } = collected
  if (entries.length === 0) return { results: NO_RESULTS, missing: undefined }
  const bytes = entries.reduce((sum, { size = 0 }) => sum + size, 0)
  if (yes !== true && (bytes > LARGE.bytes || entries.length > LARGE.fileCount)) {
    const size = `The results have ${formatBytes(bytes)} in ${formatCount(entries.length, 'file')}`
    if (!terminal.isInteractive || !(await terminal.confirm(`${size}. Download them?`, signal)))
      throw new CliError('declined', `${size}, and were not downloaded`)
  }
  // It stays after an interruption, so that rsync continues.
  const target = join(upload.folder, `.muster-results-${run.name}`)
  const needsRsync = entries.some(({ kind, content }) => kind === 'file' && content === undefined)
  if (!needsRsync) await rm(target, { recursive: true, force: true })
  await mkdir(target, { recursive: true })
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
  const backups = statePath(deps, `replaced/${projectOf(deps, upload.folder)}`)
  const backup = join(backups, run.name)
  const results = await acceptResults(deps, { ...upload, download: target, backup, job: run.job }, isAttended)
  const expired = pathsIn(backups)
    .toSorted()
    .slice(0, -KEPT_BACKUPS)
    .filter((path) => path !== backup)
  for (const path of [target, ...expired]) await rm(path, { recursive: true, force: true })
  return { results, missing }
}

/** @param origin - undefined if the results have gone to another folder than the project @returns whether that worked */
async function release(
  fetch: Fetch,
  collected: Collected,
  origin: Upload | undefined,
  results: Results,
): Promise<boolean> {
  const { deps, connection, run, command } = fetch
  const project = projectOnCluster(deps, connection.host, origin?.folder ?? '')
  const state = await readCarriedState(deps, project)
  const carried = origin ? carryResults(state, origin, collected.entries, results) : []
  // If the command is killed now, the cluster may have either version of these paths. The next job must use neither.
  if (origin) await saveCarriedState(deps, project, { ...state, isInDoubt: true })
  const { isReleased, kept } = await request(deps, connection, 'release', { name: run.name, carried })
  if (origin) {
    const periods = [...state.periods, { from: origin.listedAt / 1000, to: collected.latestTime }]
    await saveCarriedState(deps, project, { entries: state.entries, periods, isInDoubt: !isReleased })
  }
  if (!isReleased) {
    deps.terminal.warn(`Something is still writing to this job's folder. To fetch the rest later, run: ${command}`)
    return false
  }
  if (kept.length > 0) {
    deps.terminal.warn(
      `Repositories are not fetched, because they can run code. These stay in ${collected.folder}/kept on the cluster until you delete them: ${formatPaths(kept)}`,
    )
  }
  await removeUpload(deps, run.name)
  return true
}

/** It gives no count, because the cluster sends only the start of a long list. */
function formatPaths(paths: readonly string[]): string {
  return printable(paths.slice(0, MAX_NAMED).join(', ')) + (paths.length > MAX_NAMED ? ' and more' : '')
}
