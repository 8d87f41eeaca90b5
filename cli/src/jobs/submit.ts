import { resolve } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatBytes } from '@muster/protocol/format/bytes.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import { CliError } from '../cli-error.ts'
import type { CliDeps } from '../deps.ts'
import { type Connection, reconnecting } from './connection.ts'
import { openCredentialFinder } from './credential-files.ts'
import { followLinks, matchLocations } from './inspect-file.ts'
import { projectOf, removeUpload, saveUpload, withFolderLock } from './local-state.ts'
import { IGNORE_HINT, listProjectFiles, type ProjectFiles } from './project-files.ts'
import {
  fits,
  formatWorkerSizes,
  parseWorkerSize,
  type Resources,
  sbatchOptionsOf,
  type WorkerSize,
} from './resources.ts'
import type { Run, RunInfo } from './runs.ts'
import { prepareScript, submitScript, uploadFolder } from './scripts.ts'
import { rememberCluster } from './select-cluster.ts'

/** The options that `run` and `notebook` share. */
export interface SubmitFlags extends Resources {
  readonly cluster?: string
  /** False for --no-copy. */
  readonly copy: boolean
  readonly copySecret: readonly string[]
  readonly yes?: boolean
}

/** What a job runs. */
export interface JobCommand {
  /** Its name in Slurm. */
  readonly name: string
  /** For bash. */
  readonly script: string
  readonly display: string
  readonly isNotebook: boolean
}

/** Above either limit, copying a folder needs a confirmation. */
const LARGE = { bytes: 1e9, fileCount: 20_000 } as const

/** Copies the working folder to the cluster, and submits a job. @throws {CliError} */
export async function submitJob(
  deps: CliDeps,
  connection: Connection,
  command: JobCommand,
  flags: SubmitFlags,
): Promise<Run> {
  const { environment, signal } = deps
  const { host } = connection
  const folder = environment.workingFolder
  const project = projectOf(deps, folder)
  if (flags.copy && matchLocations([folder])(followLinks(environment.home))) {
    throw new CliError('usage', 'This would copy your whole home folder, including your keys, to the cluster', {
      hint: "Change to your project's folder, or use --no-copy.",
    })
  }
  const allowed = flags.copySecret.map((file) => resolve(folder, file))
  const files = flags.copy ? listProjectFiles(folder, await openCredentialFinder(deps), allowed) : undefined
  if (files !== undefined) await reviewFiles(deps, files, flags)
  const workers = await prepare(deps, connection, project, flags)
  const submittedAt = deps.clock.now()
  const time = isoTime(submittedAt).slice(0, 19).replaceAll(/[-:]/g, '').replace('T', '-')
  const run = `${time}-${Buffer.from(deps.random.bytes(4)).toString('hex')}`
  const info: RunInfo = {
    project,
    folder,
    command: command.display.slice(0, 1000),
    isNotebook: command.isNotebook,
    submittedAt,
  }
  const script = submitScript({
    run,
    project,
    info: JSON.stringify(info),
    paths: files && [...files.stamps.keys()],
    command: command.script,
    sbatchOptions: [`--job-name=${command.name}`, ...sbatchOptionsOf(flags)],
  })
  const [[tag, text = ''] = []] = await withFolderLock(deps, folder, async () => {
    if (files !== undefined) {
      await saveUpload(deps, run, { folder, stamps: files.stamps })
      await upload(deps, connection, project, files)
    }
    await rememberCluster(deps, host)
    return await reconnecting(deps, host, () => connection.run(script, signal)).catch((error: unknown) => {
      if (signal.aborted) deps.terminal.warn('The job may have been submitted. Check with "muster jobs".')
      throw error
    })
  })
  if (tag === 'job' && /^\d{1,10}$/.test(text)) return { name: run, job: text, hasFiles: files !== undefined }
  await removeUpload(deps, run)
  const reason = printable(text.replaceAll(/sbatch: error: |Batch job submission failed: /g, '').trim())
  throw new CliError('job-rejected', `Slurm on ${host} rejected the job: ${reason}`, {
    hint: /configuration|specification|CPU count/.test(reason)
      ? sizeHint(workers)
      : `Check Slurm with: ssh ${host} sinfo`,
  })
}

async function reviewFiles({ terminal, signal }: CliDeps, files: ProjectFiles, { yes }: SubmitFlags): Promise<void> {
  const { outsideLinks, bytes, fileCount, sizes, credentials } = files
  if (credentials.length > 0) {
    const names = printable(credentials.join(', '))
    terminal.warn(`Credentials are not copied: ${names}. If the job needs one, add --copy-secret FILE.`)
  }
  if (outsideLinks.length > 0) {
    const names = printable(outsideLinks.slice(0, 5).join(', '))
    terminal.warn(`Links that point outside this folder are copied without their targets: ${names}`)
  }
  if (yes === true || (bytes <= LARGE.bytes && fileCount <= LARGE.fileCount)) return
  const largest = [...sizes].toSorted(([, left], [, right]) => right - left).slice(0, 3)
  const parts = largest.map(([name, size]) => `${printable(name)} ${formatBytes(size)}`).join(', ')
  terminal.warn(`This folder has ${formatBytes(bytes)} in ${formatCount(fileCount, 'file')} (${parts}). ${IGNORE_HINT}`)
  if (terminal.isInteractive && !(await terminal.confirm('Copy it anyway?', signal)))
    throw new CliError('declined', 'Nothing was copied')
}

/** Finds what would fail anyway before anything is uploaded. @returns the sizes of the workers */
async function prepare({ signal }: CliDeps, connection: Connection, project: string, resources: Resources) {
  const { host } = connection
  const reports = await connection.run(prepareScript(project), signal)
  const missing = reports.find(([tag]) => tag === 'missing')?.[1]
  if (missing !== undefined) {
    throw new CliError('job-rejected', `The head of ${host} has no ${missing === 'rsync' ? 'rsync' : 'Slurm'}`, {
      hint:
        missing === 'rsync'
          ? `Install it with: ssh ${host} sudo apt install rsync`
          : `Submit jobs to its own batch system with "ssh ${host}".`,
    })
  }
  const nodes = reports.filter(([tag]) => tag === 'node')
  const workers = nodes.map(([, ...fields]) => parseWorkerSize(fields))
  // Without nodes, nothing is known yet about the workers that could be launched.
  if (workers.length === 0 || workers.some((worker) => fits(resources, worker))) return workers
  throw new CliError('job-rejected', `No worker of ${host} is large enough for this job`, { hint: sizeHint(workers) })
}

function sizeHint(workers: readonly WorkerSize[]): string {
  if (workers.length === 0) return 'Slurm knows no workers yet. If the cluster has just started, try again in a minute.'
  return `Its workers have ${formatWorkerSizes(workers)}. Request less, or add a larger flavor to the cluster's definition.`
}

async function upload(deps: CliDeps, connection: Connection, project: string, files: ProjectFiles): Promise<void> {
  const { terminal, environment, signal } = deps
  const { host } = connection
  if (files.stamps.size === 0) return
  terminal.note(`Copying ${formatCount(files.fileCount, 'file')} (${formatBytes(files.bytes)}) to ${host}`)
  // By default, rsync would miss an edit that keeps a file's size and falls into the same second, as in a parameter sweep.
  const args = [
    '--checksum',
    '--force',
    '--partial',
    '--from0',
    '--files-from=-',
    '.',
    `${host}:${uploadFolder(project)}/`,
  ]
  // rsync takes a name that starts with # or ; for a comment.
  const input = [...files.stamps.keys()].map((path) => `./${path}\0`).join('')
  await reconnecting(deps, host, () => connection.rsync(args, { folder: environment.workingFolder, input, signal }))
}
