import { existsSync } from 'node:fs'
import { mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError } from '../cli-error.ts'
import type { CliDeps } from '../deps.ts'
import { acceptResults, type Results } from './accept-results.ts'
import { type Connection, reconnecting } from './connection.ts'
import { endOf, type JobStatus } from './job-status.ts'
import { readUpload, removeUpload, type Upload, withFolderLock } from './local-state.ts'
import type { Run } from './runs.ts'
import { collectScript, RUNS_FOLDER, releaseScript } from './scripts.ts'
import { formatJobCommand } from './select-cluster.ts'

const NOTHING: Results = { fetched: [], replaced: [], conflicts: [] }

/** Options of {@link finishJob}. */
export interface FinishOptions {
  /** A folder for the results, instead of the one that the job came from. */
  readonly to?: string | undefined
  /** See {@link acceptResults}. */
  readonly isAttended?: boolean
}

/**
 * If a job has ended, fetches its results and explains its end. Prints the JSON result.
 *
 * @returns the job's exit code, or 0 if it has not ended
 */
export async function finishJob(
  deps: CliDeps,
  connection: Connection,
  run: Run,
  status: JobStatus,
  options: FinishOptions = {},
): Promise<ExitCode> {
  const { terminal } = deps
  const end = endOf(status)
  if (end?.exitCode === 0) terminal.note(`Job ${run.job} completed.`)
  else if (end !== undefined) {
    const message = `Job ${run.job} ${end.message}`
    terminal.report([`${message}.`, end.hint ?? []].flat().join(' '), {
      error: { code: 'job-failed', message, hint: end.hint },
    })
  }
  const results = end !== undefined && run.hasFiles ? await fetchResults(deps, connection, run, options) : NOTHING
  terminal.printJson({
    cluster: connection.host,
    job: run.job,
    state: status.state,
    exitCode: end?.exitCode,
    ...results,
  })
  // The only exit codes that are not Muster's own.
  return (end?.exitCode ?? EXIT.done) as ExitCode
}

async function fetchResults(
  deps: CliDeps,
  connection: Connection,
  run: Run,
  { to, isAttended = false }: FinishOptions,
): Promise<Results> {
  const { terminal } = deps
  const logs = await formatJobCommand(deps, connection.host, `logs ${run.job}`)
  const recorded = await readUpload(deps, run.name)
  const upload = to === undefined || to === recorded?.folder ? recorded : { folder: to, stamps: new Map() }
  if (upload === undefined || (to === undefined && !existsSync(upload.folder))) {
    // Another command that follows this job may have just fetched them.
    if ((await connection.run(collectScript(run.name), deps.signal)).length > 0)
      terminal.warn(`This job's folder is not on this computer. To fetch its results, run: ${logs} --to FOLDER`)
    return NOTHING
  }
  return await withFolderLock(deps, upload.folder, () =>
    download(deps, connection, run, upload, { logs, isAttended }),
  ).catch((cause: unknown) => {
    const hint = `The results are still on the cluster, in ${RUNS_FOLDER}/${run.name}/files. To fetch them, run: ${logs}`
    if (deps.signal.aborted) terminal.warn(hint)
    if (deps.signal.aborted || !(cause instanceof CliError || systemCode(cause) !== undefined)) throw cause
    throw new CliError('job-failed', `Cannot fetch the results: ${messageOf(cause)}`, { cause, hint })
  })
}

async function download(
  deps: CliDeps,
  connection: Connection,
  run: Run,
  { folder, stamps }: Upload,
  { logs, isAttended }: { readonly logs: string; readonly isAttended: boolean },
): Promise<Results> {
  const { terminal, signal } = deps
  const { host } = connection
  const retrying = <T>(work: () => Promise<T>) => reconnecting(deps, host, work)
  if ((await retrying(() => connection.run(collectScript(run.name), signal))).length === 0) return NOTHING
  // It stays after an interruption, so that the next attempt continues.
  const target = join(folder, `.muster-results-${run.name}`)
  await mkdir(target, { recursive: true })
  // On a case-insensitive disk, a link `a` that leads outside would let rsync write there through a folder `A`.
  const args = ['-r', '--safe-links', '--partial', `${host}:${RUNS_FOLDER}/${run.name}/results/`, '.']
  await retrying(() => connection.rsync(args, { folder: target, signal }))
  const results = await acceptResults(deps, { download: target, folder, stamps, job: run.job }, isAttended)
  await rm(target, { recursive: true, force: true })
  if ((await retrying(() => connection.run(releaseScript(run.name), signal))).length === 0)
    await removeUpload(deps, run.name)
  else terminal.warn(`Other jobs may still be writing to this job's folder. To fetch their results later, run: ${logs}`)
  return results
}
