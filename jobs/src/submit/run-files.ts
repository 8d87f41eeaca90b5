import { LOCALHOST } from '../cluster/local-connection.ts'
import { shortHash } from '../laptop/local-state.ts'
import { CACHE_NAMES, WITHHELD_NAMES } from '../laptop/project-files.ts'
import type { JobStreams } from './job-streams.ts'
import type { JobPlan } from './plan-job.ts'
import type { SamePath } from './same-path.ts'
import { protectValues } from './sweep.ts'

/** What the program on the cluster knows about a run. `Settings` in run.py is its counterpart. */
export interface RunSettings extends JobStreams, Partial<SamePath> {
  readonly batch: 'slurm' | 'htcondor' | 'plain'
  readonly isManaged: boolean
  /** The project's folder on the cluster, relative to that of all runs. */
  readonly project: string
  readonly command: readonly string[]
  readonly variables: Readonly<Record<string, string>>
  readonly locale: Readonly<Record<string, string>>
  readonly hasSecrets: boolean
  /** Whether this job itself, and not only one that it submits, has requested a GPU. */
  readonly requestsGpus: boolean
  /** The project's path in the run's tree. Undefined with --no-copy. */
  readonly projectPath: string | undefined
  readonly subfolder: string | undefined
  /** Whether what it writes elsewhere in the home is missing on this computer. */
  readonly namesStrayFiles: boolean
  readonly buckets: readonly Readonly<Record<'name' | 'location' | 'id', string>>[]
  readonly installOn: string | undefined
  /** The patterns of `#SBATCH --output` and `--error`. */
  readonly outputFile: string | undefined
  readonly errorFile: string | undefined
  readonly taskCount: number | undefined
  /** How many tasks may run at once. */
  readonly taskLimit: number | undefined
  readonly needsOwnJob: boolean
  /** Whether a sweep's tasks all work in the run's one copy of the project. */
  readonly sharesFolder: boolean
  /** Whether an interrupted command starts again with the files as it left them. */
  readonly resumes: boolean
  readonly cacheNames: readonly string[]
  readonly withheldNames: readonly string[]
}

/** Scripts write to ../results and the like, which must stay inside the run. */
const MIN_DEPTH = 3

/** Returns the files of a run's folder that the job reads, by relative path. */
export function renderRunFiles(
  plan: JobPlan,
  streams: JobStreams,
  site: Pick<RunSettings, 'batch' | 'isManaged' | 'project'>,
): Record<string, string> {
  const { argv, input, sweep, directives } = plan
  const { plain, secrets } = plan.variables
  const endpoint = (secrets.get('AWS_ENDPOINT_URL_S3') ?? secrets.get('AWS_ENDPOINT_URL'))?.reveal()
  const settings: RunSettings = {
    ...site,
    ...streams,
    ...choosePath(plan, streams, site.batch),
    namesStrayFiles: input !== undefined && plan.gate.host !== LOCALHOST,
    command: sweep === undefined ? argv : protectValues(argv, sweep),
    variables: Object.fromEntries(plain),
    locale: Object.fromEntries(plan.locale),
    hasSecrets: secrets.size > 0,
    requestsGpus: requestsGpus(plan),
    projectPath: projectPathOf(plan),
    subfolder: input?.subfolder,
    buckets: (input?.buckets ?? []).map((bucket) => ({ ...bucket, id: shortHash([endpoint, bucket.location]) })),
    installOn: plan.flags.installOn,
    outputFile: directives.outputFile,
    errorFile: directives.errorFile,
    taskCount: sweep?.tasks.length,
    taskLimit: sweep?.limit,
    needsOwnJob: plan.needsOwnJob,
    sharesFolder: sweep !== undefined && plan.flags.sharedFolder === true,
    resumes: plan.flags.resume === true,
    cacheNames: CACHE_NAMES,
    withheldNames: WITHHELD_NAMES,
  }
  const files = new Map([['settings.json', JSON.stringify(settings)]])
  for (const [path, text] of plan.software.files) files.set(`software/${path}`, text)
  if (plan.hasSteps) files.set('has-steps', '')
  if (streams.input !== 'none') files.set('.muster-secrets/input', '')
  if (secrets.size > 0) {
    const revealed = Object.fromEntries(Array.from(secrets, ([name, value]) => [name, value.reveal()]))
    files.set('.muster-secrets/variables', JSON.stringify(revealed))
  }
  if (sweep !== undefined)
    files.set('values', sweep.tasks.map(({ index, name, value }) => `${index} ${name} ${value}\0`).join(''))
  return Object.fromEntries(files)
}

/** A job that does not need the laptop's path goes without where that would cost her something. */
function choosePath({ path, sweep }: JobPlan, streams: JobStreams, batch: RunSettings['batch']): SamePath | undefined {
  // In a shell, she may start anything. A cluster's sweep may have many thousands of tasks, each with its own mounts.
  const isCostly = streams.input === 'session' || (batch !== 'plain' && (sweep !== undefined || path?.usesMpi))
  return path?.samePath.isPathOptional && isCostly ? undefined : path?.samePath
}

function requestsGpus({ flags, directives }: JobPlan): boolean {
  const isForGpus = ([name, value]: readonly [string, string | undefined]) =>
    /^(gpus|gres=.*gpu)/.test(`${name}=${value}`)
  return flags.gpus !== undefined || directives.options.entries().some(isForGpus)
}

/** The project keeps its name, and as many folders above it as the paths that start with `..` need. */
function projectPathOf({ input, addedFiles, software }: JobPlan): string | undefined {
  if (input === undefined) return undefined
  const mounted = input.datasets.flatMap(({ mounts }) => mounts.map(({ name }) => name))
  const levelsUp = (paths: readonly string[]) =>
    paths.reduce((most, path) => Math.max(most, path.split('/').lastIndexOf('..') + 1), 0)
  const inRepository = levelsUp([...addedFiles.keys()])
  const depth = Math.max(MIN_DEPTH, inRepository, levelsUp([...mounted, ...software.aliases]))
  const names: string[] = [...Array(depth).fill('_'), ...input.folder.split('/').filter(Boolean)].slice(-depth)
  // Batch scripts rarely quote $SLURM_SUBMIT_DIR. But git knows the folders below its top by their names.
  return names.map((name, at) => (at < depth - inRepository ? name.replaceAll(/[^\w.+-]/g, '_') : name)).join('/')
}
