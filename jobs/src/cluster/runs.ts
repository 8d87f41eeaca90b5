import { isRecord } from '@muster/protocol/encoding/json.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { checkStored, storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { type Static, Type } from 'typebox'
import { Value } from 'typebox/value'
import type { ComputerDeps } from '../deps.ts'
import { projectOf } from '../laptop/local-state.ts'
import { listUnfetched, reportLost } from '../laptop/unfetched.ts'
import type { Connection } from './connection-types.ts'
import { JobStatus, sanitizeStatus } from './job-status.ts'

const RunInfo = Type.Object({
  project: Type.String(),
  folder: Type.String(),
  /** For display only. */
  command: Type.String(),
  isNotebook: Type.Boolean(),
  /** Epoch milliseconds. */
  submittedAt: Type.Integer({ minimum: 0, maximum: 8e15 }),
})

/** The description of a run that is stored with it on the cluster. */
export type RunInfo = Static<typeof RunInfo>

/** One submission by `muster run` or `muster notebook`. */
export interface Run {
  /** The name of its folder on the cluster. Unlike a job ID, it is known before the submission and never repeats. */
  readonly name: string
  /** Its ID in the batch system. */
  readonly job: string
  /** Whether its copy of the folder is still on the cluster. */
  readonly hasFiles: boolean
}

/** A run as the cluster lists it. */
const ListedRun = Type.Object({
  ...RunInfo.properties,
  name: Type.String({ pattern: '^\\d[\\w-]{1,63}$' }),
  job: Type.String({ pattern: '^\\d{1,10}$' }),
  hasFiles: Type.Boolean(),
  status: JobStatus,
})
export type ListedRun = Static<typeof ListedRun>

const FORMAT = storedFormat('jobs/listed-run', ListedRun, {
  recovery:
    'Its results are behind the link files/ in its folder on the cluster. Save them with "cp -RL", and then delete that folder.',
})

/** A run whose files the cluster cannot read. */
const UnreadableRun = Type.Object({ problem: Type.String() })

/**
 * Lists the user's runs on a cluster, newest first. One that cannot be read is reported, and does not hide the others.
 * @param only - a job ID
 * @throws {CliError}, {StoredDataError} that job cannot be read
 */
export async function listRuns(
  { signal, terminal }: ComputerDeps,
  connection: Connection,
  only?: string,
): Promise<readonly ListedRun[]> {
  const listed = await connection.call('list_runs', { job: only }, signal)
  return listed.flatMap((run, index) => {
    try {
      return decodeRun(run, connection.host)
    } catch (error) {
      // A site reuses job IDs, and the newest run is the one that is meant.
      if (!(error instanceof CodedError) || (only !== undefined && index === 0)) throw error
      terminal.warn([error.message, error.hint].filter(Boolean).join('. '))
      return []
    }
  })
}

function decodeRun(listed: unknown, host: string): ListedRun {
  if (Value.Check(UnreadableRun, listed)) throw new CliError('job-failed', printable(`On ${host}, ${listed.problem}`))
  const name = isRecord(listed) ? printable(String(listed['name'])).slice(0, 64) : ''
  const run = checkStored(FORMAT, listed, `The run ${name} on ${host}`)
  return { ...run, status: sanitizeStatus(run.status) }
}

/** Finds a job by its ID, or else the latest one from this folder, or else the latest. @throws {CliError} */
export async function findRun(deps: ComputerDeps, connection: Connection, job: string | undefined): Promise<ListedRun> {
  const runs = await listRuns(deps, connection, job)
  const here = projectOf(deps, deps.environment.workingFolder)
  const run = runs.find(({ project }) => job === undefined && project === here) ?? runs[0]
  const submitted = (await listUnfetched(deps)).findLast(
    (one) =>
      one.host === connection.host &&
      (job === undefined ? one.workingFolder === deps.environment.workingFolder : one.job === job),
  )
  // The site has purged the run's folder. A run's name starts with its time.
  if (submitted !== undefined && !runs.some(({ name }) => name === submitted.run)) {
    const isMeant = run === undefined || (job === undefined && run.project !== here) || run.name < submitted.run
    if (isMeant) {
      // This throws if the run is there, but cannot be read.
      if (job === undefined) await listRuns(deps, connection, submitted.job)
      throw await reportLost(deps, submitted.run, submitted.job)
    }
  }
  if (run !== undefined) return run
  throw new CliError('not-found', `You have no ${job === undefined ? 'jobs' : `job ${job}`} on ${connection.host}`, {
    hint: 'Run "muster jobs" to list the jobs that "muster run" has submitted.',
  })
}
