import { rm } from 'node:fs/promises'
import { storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { readStoredFile } from '@muster/runtime/files/stored-file.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { pathsIn } from '@muster/runtime/workstation/inspect-file.ts'
import { type Static, Type } from 'typebox'
import type { ComputerDeps } from '../deps.ts'
import { statePath } from './local-state.ts'

const Unfetched = Type.Object({
  run: Type.String(),
  host: Type.String(),
  job: Type.String(),
  /** The project. */
  folder: Type.String(),
  /** Where the command started. */
  workingFolder: Type.String(),
  /** Whether the user has canceled it from this computer. */
  isCanceled: Type.Optional(Type.Boolean()),
  isLost: Type.Optional(Type.Boolean()),
  /** Once all else has been fetched: the results that wait for her yes, and the options of `logs` that give it. */
  pending: Type.Optional(Type.Object({ paths: Type.Array(Type.String()), options: Type.Array(Type.String()) })),
  /** Whether the download itself waits for her yes. */
  isTooLarge: Type.Optional(Type.Boolean()),
  /** Whether she has said no to what waits. */
  isDeclined: Type.Optional(Type.Boolean()),
  /** When a run on another target last failed to reach this one, in epoch milliseconds. */
  unreachableAt: Type.Optional(Type.Number()),
})

/** A submitted run whose results have not all arrived. */
export type Unfetched = Static<typeof Unfetched>

const FORMAT = storedFormat('jobs/unfetched', Unfetched, {
  recovery: 'Move it out of the folder. "muster jobs" shows which results are still on the cluster.',
})

type Deps = Pick<ComputerDeps, 'environment'>

const fileOf = (deps: Deps, run: string) => statePath(deps, `unfetched/${run}.json`)

/** Records such a run. */
export async function saveUnfetched(deps: Deps, unfetched: Unfetched): Promise<void> {
  await replaceFile(fileOf(deps, unfetched.run), JSON.stringify(unfetched))
}

/** Returns undefined if a run came from another computer, or its results were fetched. */
export async function readUnfetched(deps: Deps, run: string): Promise<Unfetched | undefined> {
  return readStoredFile(fileOf(deps, run), FORMAT)
}

/** Changes a run's record, if it has one. */
export async function updateUnfetched(deps: Deps, run: string, change: Partial<Unfetched>): Promise<void> {
  const unfetched = await readUnfetched(deps, run)
  if (unfetched !== undefined) await saveUnfetched(deps, { ...unfetched, ...change })
}

/** Deletes a run's record. */
export async function removeUnfetched(deps: Deps, run: string): Promise<void> {
  await rm(fileOf(deps, run), { force: true })
}

/** Lists the records of all clusters, oldest first. */
export async function listUnfetched(deps: Deps): Promise<readonly Unfetched[]> {
  const records: Unfetched[] = []
  for (const path of pathsIn(statePath(deps, 'unfetched'))) {
    const record = path.endsWith('.json') ? await readStoredFile(path, FORMAT) : undefined
    if (record !== undefined) records.push(record)
  }
  // A run's name starts with the second of its submission, and ends with a random number.
  const secondOf = ({ run }: Unfetched) => run.replace(/-[^-]*$/, '')
  return records.toSorted(
    (left, right) => secondOf(left).localeCompare(secondOf(right)) || Number(left.job) - Number(right.job),
  )
}

/** Records that a run's results are gone from the cluster. @param which - the paths, if only some are */
export async function reportLost(deps: Deps, run: string, job: string, which = ''): Promise<CliError> {
  await updateUnfetched(deps, run, { isLost: true })
  const what = which === '' ? `The results of job ${job} are lost` : `Some results of job ${job} are lost (${which})`
  return new CliError('job-failed', `${what}: they were deleted on the cluster before they were fetched`, {
    hint: 'None of your files were deleted. Run the job again. If the site purges old files, fetch sooner or choose another --runs-folder.',
  })
}
