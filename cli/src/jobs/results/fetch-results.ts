import { existsSync, lstatSync } from 'node:fs'
import { mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { formatBytes } from '@muster/protocol/format/bytes.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { CliError } from '../../cli-error.ts'
import type { CliDeps } from '../../deps.ts'
import { type Connection, type Report, reconnecting } from '../cluster/connection.ts'
import type { Run } from '../cluster/runs.ts'
import { formatJobCommand } from '../cluster/select-cluster.ts'
import { encodeList, type HeadCall, headScript, RUNS_FOLDER } from '../cluster/shell.ts'
import { transfer } from '../cluster/transfer.ts'
import { projectOf, readUpload, removeUpload, saveUpload, type Upload, withFolderLock } from '../laptop/local-state.ts'
import { stampOf } from '../laptop/project-files.ts'
import { acceptResults, type Results } from './accept-results.ts'
import { RUN_FROM_TOP } from './explain-files.ts'
import { type SentResults, verifyDownload } from './verify-download.ts'

/** Options of {@link fetchResults}. */
export interface FetchOptions {
  /** A folder for the results, instead of the one that the job came from. */
  readonly to?: string | undefined
  /** See {@link acceptResults}. */
  readonly isAttended?: boolean
  /** Whether a very large download needs no confirmation. */
  readonly yes?: boolean | undefined
}

interface DownloadOptions extends FetchOptions {
  readonly fileCount: number
  readonly bytes: number
  readonly sent: SentResults
}

interface Download {
  readonly results: Results
  /** See {@link verifyDownload}. */
  readonly missing?: string | undefined
}

/** The results of a job that has written nothing. */
export const NO_RESULTS: Results = { fetched: [], replaced: [], conflicts: [] }

/** Above either limit, a download needs a confirmation. */
const LARGE = { bytes: 2e9, fileCount: 500_000 } as const

/**
 * Fetches what a job has written so far. If it has ended and everything has arrived, its files are then deleted on the
 * cluster.
 *
 * @throws {CliError}
 */
export async function fetchResults(
  deps: CliDeps,
  connection: Connection,
  run: Run,
  hasEnded: boolean,
  options: FetchOptions,
): Promise<Results> {
  const { terminal, signal } = deps
  const { to } = options
  const logs = await formatJobCommand(deps, connection.host, `logs ${run.job}${hasEnded ? '' : ' --fetch'}`)
  const call = (one: HeadCall) => reconnecting(deps, connection.host, () => connection.run(headScript(one), signal))
  const origin = (await readUpload(deps, run.name))?.folder
  const folder = to ?? origin
  if (folder === undefined || (to === undefined && !existsSync(folder))) {
    // Another command that follows this job may have just fetched them.
    if ((await call(['list_runs', run.job])).some(([, name, , , files]) => name === run.name && files === 'files'))
      terminal.warn(`This job's folder is not on this computer. To fetch its results, run: ${logs} --to FOLDER`)
    return NO_RESULTS
  }

  const fetchLocked = async (): Promise<Download> => {
    // Read again, because an earlier fetch may have updated it meanwhile.
    const recorded = folder === origin ? await readUpload(deps, run.name) : undefined
    const stamps = new Map(recorded?.stamps)
    const reports = await call(['collect', run.name])
    const size = reports.find(([tag]) => tag === 'results')
    if (size === undefined) return { results: NO_RESULTS }
    reportDifferences(deps, reports)
    const amount = { fileCount: Number(size[1]) || 0, bytes: Number(size[2]) || 0 }
    const sent = parseSent(reports, () => call(['list_results', run.name]))
    const { results, missing } = await download(
      deps,
      connection,
      run,
      { folder, stamps },
      { ...options, ...amount, sent },
    )
    const renamed = results.conflicts.flatMap(({ path, savedAs }) => [path, savedAs])
    if (hasEnded && missing === undefined) {
      if (
        (await call(['release', run.name, projectOf(deps, folder), encodeList(results.fetched), ...renamed])).length ===
        0
      ) {
        await removeUpload(deps, run.name)
        return { results }
      }
      terminal.warn(`Other jobs may still be writing to this job's folder. To fetch their results later, run: ${logs}`)
    }
    // The next fetch may replace what this one has brought.
    for (const path of results.fetched) stamps.set(path, stampOf(lstatSync(join(folder, path), { bigint: true })))
    if (recorded !== undefined) await saveUpload(deps, run.name, { folder, stamps })
    return { results, missing }
  }

  // The run has one folder of results on the cluster, whichever folder they go to.
  const locked = () => withFolderLock(deps, folder, fetchLocked)
  const { results, missing } = await withFolderLock(deps, run.name, locked).catch((cause: unknown) => {
    const isDeclined = cause instanceof CliError && cause.code === 'declined'
    const hint = `The results are still on the cluster, in ${RUNS_FOLDER}/${run.name}/results. To fetch them, run: ${logs}${isDeclined ? ' --yes' : ''}`
    if (signal.aborted) terminal.warn(hint)
    if (signal.aborted || !(cause instanceof CliError || systemCode(cause) !== undefined)) throw cause
    if (isDeclined) throw new CliError('declined', cause.message, { hint })
    throw new CliError('job-failed', `Cannot fetch the results: ${messageOf(cause)}`, { cause, hint })
  })
  if (missing === undefined) return results
  throw new CliError('job-failed', `Cannot fetch all results: ${missing}`, {
    hint: `They are still on the cluster, in ${RUNS_FOLDER}/${run.name}/results. Copy them from there under other names, or fetch them to another disk: ${logs} --to FOLDER`,
  })
}

function parseSent(reports: readonly Report[], requestList: () => Promise<readonly Report[]>): SentResults {
  const [, files, links] = reports.find(([tag]) => tag === 'expected') ?? []
  return {
    fileCount: Number(files),
    linkCount: Number(links),
    async list() {
      const encoded = (await requestList()).map(([, piece]) => piece).join('')
      return Buffer.from(encoded, 'base64').toString().split('\0')
    },
  }
}

/** Names what the job has done to its folder that is not done to the user's. */
function reportDifferences({ terminal }: CliDeps, reports: readonly Report[]): void {
  const paths = (kind: string) => printable(reports.flatMap(([tag, path]) => (tag === kind ? path : [])).join(', '))
  if (paths('link') !== '') terminal.warn(`Links to other places on the cluster are not fetched: ${paths('link')}`)
  if (paths('outside') !== '')
    terminal.warn(`What the job wrote above its folder comes back in ${paths('outside')}. ${RUN_FROM_TOP}`)
  if (paths('deleted') !== '') terminal.note(`The job deleted files that are kept here, such as ${paths('deleted')}`)
}

async function download(
  deps: CliDeps,
  connection: Connection,
  run: Run,
  { folder, stamps }: Upload,
  { fileCount, bytes, sent, yes, isAttended }: DownloadOptions,
): Promise<Download> {
  const { terminal, signal } = deps
  if (fileCount === 0) return { results: NO_RESULTS }
  if (yes !== true && (bytes > LARGE.bytes || fileCount > LARGE.fileCount)) {
    const size = `The results have ${formatBytes(bytes)} in ${formatCount(fileCount, 'file')}`
    if (!terminal.isInteractive || !(await terminal.confirm(`${size}. Download them?`, signal)))
      throw new CliError('declined', `${size}, and were not downloaded`)
  }
  // It stays after an interruption, so that the next attempt continues.
  const target = join(folder, `.muster-results-${run.name}`)
  await mkdir(target, { recursive: true })
  await transfer(deps, connection, {
    label: 'Downloading',
    // On a case-insensitive disk, a link `a` that leads outside would let rsync write there through a folder `A`.
    args: ['-r', '--delete', '--safe-links', `${connection.host}:${RUNS_FOLDER}/${run.name}/results/`, '.'],
    folder: target,
    expectedBytes: bytes,
    maxBytes: bytes + LARGE.bytes,
  })
  const missing = await verifyDownload(target, sent)
  const results = await acceptResults(deps, { download: target, folder, stamps, job: run.job }, isAttended)
  await rm(target, { recursive: true, force: true })
  return { results, missing }
}
