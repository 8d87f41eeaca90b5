import { join, relative } from 'node:path'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { followLinks, pathBelow } from '@muster/runtime/workstation/inspect-file.ts'
import { LOCALHOST } from '../cluster/local-connection.ts'
import type { JobsDeps } from '../deps.ts'
import { readAdmittedStart } from '../laptop/gate.ts'
import type { Lack } from '../laptop/lacks.ts'
import { projectOnCluster, readSamePath, saveSamePath } from '../laptop/local-state.ts'
import { withoutComments } from '../laptop/scripts.ts'
import { patternsOf, searchFiles } from '../laptop/search-files.ts'
import type { JobInput } from './data.ts'
import { isBuiltFromHome } from './outside-paths.ts'
import type { InputPlan } from './plan-input.ts'
import type { JobOptions } from './run-record.ts'

/*
 * A job runs at her path wherever that is not seen to break anything, so that what it records is valid on this computer.
 * It must do so if its files contain the path.
 */

/** Where a job finds its project. */
export interface SamePath {
  readonly laptopPath: string
  /** Whether it may run at another path, where the worker cannot provide this one. */
  readonly isPathOptional: boolean
  /** Set if what is in this home must also be below the job's `~`. */
  readonly laptopHome: string | undefined
  /** The real path of what it has from outside the project, by its path in the job. */
  readonly outsidePaths: Readonly<Record<string, string>>
}

/** The decision about a job's path. */
export interface PathPlan {
  readonly samePath: SamePath
  /** Whether the project uses MPI. On a cluster, it must then be built at the path that all its workers have. */
  readonly usesMpi: boolean
}

/** What decides a job's path, beside its files. */
export interface PathRequest extends JobOptions {
  /** The option on this command line. A repeated job's own is older than the remembered choice. */
  readonly typed: boolean | undefined
  /** Whether the batch system starts some of its processes, which would be outside of its namespace. */
  readonly hasSteps: boolean
  /** Whether the target is known to forbid user namespaces. */
  forbidsMounts(): Promise<boolean>
}

/** Programs that need a setuid helper, check the owners of system files, or hand the path to a daemon. */
const OUTSIDE_NAMESPACE = 'docker|docker-compose|podman|apptainer|singularity|sudo|ssh|scp|sshfs|condor_submit|srun'
/** The same in a script of another language, and the libraries that submit jobs with `srun` in them. */
const IN_CODE = new RegExp(`["'](${OUTSIDE_NAMESPACE})["' ]|\\bimport (docker)\\b|\\b(submitit|dask_jobqueue|parsl)\\b`)
const WORKFLOW_TOOLS = ['snakemake', 'nextflow']
const WORKFLOW_SETTINGS = ['nextflow.config', 'profiles/default/config.yaml', 'workflow/profiles/default/config.yaml']
/** What makes a workflow tool use a batch system or containers. */
const WORKFLOW_OPTION = /slurm|sbatch|condor|docker|singularity|apptainer|-profile/i
const MPI_CALL = /MPI_Init|mpi4py/i
/** A part of the path of every job's copy. A build that has recorded it works only there. */
const CLUSTER_PATH = /\/\.projects\/[\da-f]{16}\/tree\//
/** Each is another pass over the files that have changed. */
const MAX_SEARCHED_PATHS = 20

/**
 * Decides whether a job runs at this computer's path. Either option is remembered for the project and the target.
 *
 * @returns the plan, or the question if the job needs the path and cannot have it; undefined for another path
 * @throws {CliError} usage
 */
export async function planPath(
  deps: JobsDeps,
  plan: InputPlan,
  request: PathRequest,
): Promise<PathPlan | Lack | undefined> {
  const { gate, input } = plan
  const { typed } = request
  const certain = checkOptions(request)
  const project = projectOnCluster(deps, gate.host, gate.root)
  if (typed !== undefined) await saveSamePath(deps, project, typed)
  const choice = await readSamePath(deps, project)
  if (input === undefined || choice === false) return undefined

  const outsidePaths = listOutsidePaths(input, gate.host === LOCALHOST)
  const paths = [gate.root, ...(gate.host === LOCALHOST ? [] : Object.values(outsidePaths))]
  const found = await searchInput(deps, plan, input, { paths: paths.slice(0, MAX_SEARCHED_PATHS), env: request.env })
  const obstacle = certain ?? (choice ? undefined : findObstacle(plan, input))
  const need = choice ? { path: gate.root, reason: 'this project uses --same-path' } : found.need
  const laptopHome = choice || found.isInHome ? followLinks(deps.environment.home) : undefined
  const samePath = { laptopPath: gate.root, isPathOptional: need === undefined, laptopHome, outsidePaths }
  if (need === undefined)
    return obstacle === undefined && !found.hasClusterPath ? { samePath, usesMpi: found.usesMpi } : undefined
  // The workers may allow what the login node forbids, so the option leaves it to them.
  if (obstacle === undefined && (typed || !(await request.forbidsMounts()))) return { samePath, usesMpi: false }
  const cause = obstacle === undefined ? `${gate.host} forbids user namespaces` : `the job uses ${obstacle}`
  return {
    name: need.path,
    reason: `${need.reason}, but ${cause}`,
    yes: '--no-same-path',
    no: undefined,
    waiver: 'run at another path',
    advice: certain === undefined ? 'To try this path anyway, add --same-path.' : undefined,
    decide: () => saveSamePath(deps, project, false),
  }
}

/** Returns what rules the path out for certain. @throws {CliError} usage - she has typed --same-path with that */
function checkOptions({ typed, copy, container, hasSteps }: PathRequest): string | undefined {
  const obstacles = { '--no-copy': copy === false, '--container': container, 'srun or several workers': hasSteps }
  const [obstacle] = Object.entries(obstacles).find(([, applies]) => applies) ?? []
  if (!typed || obstacle === undefined) return obstacle
  throw new CliError('usage', `--same-path does not work with ${obstacle}`, {
    hint: `Use --no-same-path, or run the job without ${obstacle}.`,
  })
}

/** On this computer, a path that is not beside the project leads to the original. */
function listOutsidePaths({ folder: root, datasets }: JobInput, isLocal: boolean): SamePath['outsidePaths'] {
  const paths = datasets.flatMap(({ folder, mounts }) =>
    mounts
      .filter(({ kind, name }) => kind !== 'packages' && kind !== 'library' && (!isLocal || name.startsWith('..')))
      .map(({ name, inner }) => [name, join(folder, inner)] as const),
  )
  return Object.fromEntries(paths.filter(([, real]) => pathBelow(root, real) === undefined))
}

/** Searches the command and all that the job gets, but for packages and libraries. */
async function searchInput(
  deps: JobsDeps,
  { argv, scan }: InputPlan,
  input: JobInput,
  { paths, env = [] }: { readonly paths: readonly string[]; readonly env: readonly string[] | undefined },
) {
  const { home } = deps.environment
  const searched = paths.map((path) => ({ path, ...patternsOf(path, home) }))
  const patterns = [...searched.flatMap(({ absolute, inHome }) => [absolute, inHome]), MPI_CALL, CLUSTER_PATH]
  const command = Buffer.from([...argv, ...env].join(' ')).toString('latin1')
  const found = new Map(patterns.filter((one) => one.test(command)).map((one) => [one, 'the command']))
  const data = input.datasets.filter(({ mounts }) => mounts.some(({ kind }) => !/packages|library/.test(kind)))
  for (const upload of [input, ...data]) {
    for (const [pattern, path] of await searchFiles(deps, upload, patterns))
      if (!found.has(pattern)) found.set(pattern, relative(input.folder, join(upload.folder, path)))
  }
  const [need] = searched.flatMap(({ path, absolute, inHome }) => {
    const file = found.get(absolute) ?? found.get(inHome)
    return file === undefined ? [] : { path, reason: `${file} contains this path` }
  })
  return {
    need,
    isInHome: searched.some(({ path, inHome }) => found.has(inHome) || isBuiltFromHome(scan.sources, path)),
    usesMpi: found.has(MPI_CALL),
    hasClusterPath: found.has(CLUSTER_PATH),
  }
}

/** Returns a program of the job's that is likely to fail in a namespace. */
function findObstacle({ scan }: InputPlan, { folder, subfolder, files }: JobInput): string | undefined {
  const program = OUTSIDE_NAMESPACE.split('|').find((name) => scan.tokens.has(name))
  const [inCode] = scan.sources.flatMap(({ text }) => IN_CODE.exec(withoutComments(text))?.slice(1).find(Boolean) ?? [])
  const tool = WORKFLOW_TOOLS.find((name) => scan.tokens.has(name))
  if (tool === undefined) return program ?? inCode
  const settings = WORKFLOW_SETTINGS.map((name) =>
    readAdmittedStart({ folder, paths: files.stats }, join(subfolder, name)),
  )
  const isExternal = [...scan.commands, ...settings].some((text) => WORKFLOW_OPTION.test(text))
  return program ?? inCode ?? (isExternal ? `${tool} with a batch system or containers` : undefined)
}
