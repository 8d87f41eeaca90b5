import { join, relative } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatBytes } from '@muster/protocol/format/bytes.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { followLinks } from '@muster/runtime/workstation/inspect-file.ts'
import type { Directives } from '../cluster/batch-system.ts'
import type { Connection } from '../cluster/connection-types.ts'
import { readDirectives, splitDirectives } from '../cluster/slurm.ts'
import type { JobsDeps } from '../deps.ts'
import type { DecisionFlags } from '../laptop/consent.ts'
import { IGNORE_HINT, isLarge } from '../laptop/project-files.ts'
import type { CommandScan } from '../laptop/scripts.ts'
import { findUnnamedVariables, type JobVariables, readVariables, warnAboutAssignments } from '../laptop/variables.ts'
import { type JobInput, pathInJob } from './data.ts'
import { isLocalTarget, requireNamedInputs } from './outside-paths.ts'
import { type InputPlan, type InputRequest, planInput } from './plan-input.ts'
import { requestSite, type SiteReport } from './request-site.ts'
import type { JobOptions } from './run-record.ts'
import { type PathPlan, planPath } from './same-path.ts'
import { planSweep, type Sweep, type SweepFlags } from './sweep.ts'

/** The options that `run` and `notebook` share. */
export interface SubmitFlags extends JobOptions, SweepFlags {
  readonly cluster?: string
  readonly runsFolder?: string
  readonly allowDirect?: boolean
  readonly yes?: boolean
  readonly allow?: readonly string[]
  readonly allowWrite?: readonly string[]
  readonly without?: readonly string[]
  readonly accept?: readonly string[]
  readonly project?: string
}

/** What the user wants to run. */
export interface JobRequest {
  readonly argv: readonly string[]
  readonly flags: SubmitFlags
  /** The options that answer questions. A repeated job's are only the new ones. @default flags */
  readonly decisions?: DecisionFlags & Pick<JobOptions, 'samePath'>
  readonly isNotebook?: boolean
  /** The earlier run whose interrupted attempt it continues. */
  readonly resumedRun?: string
  /** The tasks of an earlier run that are repeated. */
  readonly retry?: { readonly run: string; readonly sweep: Sweep } | undefined
}

/** A job, with all that this computer can know about it. */
export interface JobPlan extends JobRequest, InputPlan {
  /** The command with this computer's paths, for repeating it. */
  readonly typedArgv: readonly string[]
  readonly directives: Directives
  readonly sweep: Sweep | undefined
  readonly variables: JobVariables
  /** The variables of the user's locale and time zone. */
  readonly locale: ReadonlyMap<string, string>
  /** Whether it starts processes through the batch system, which are not its children. */
  readonly hasSteps: boolean
  /** Whether it uses Slurm's job ID, as for a seed or a file name, so that two tasks must not share a job. */
  readonly needsOwnJob: boolean
  /** Undefined if it runs at another path than the laptop's. */
  readonly path: PathPlan | undefined
  /** Set if planning has needed it already. */
  readonly site: SiteReport | undefined
  /** Whether its scripts mention a GPU, or a library that would use one. */
  readonly mayUseGpu: boolean
}

const MPI_LAUNCHER = /^[^#\n]*\b(mpirun|mpiexec)\b/m

/**
 * Checks a job before anything is uploaded, and asks about all that it would lack.
 *
 * @param update - fetches the results of the project's earlier jobs first
 * @param connection - without it, only the worker finds out that it cannot provide the laptop's path
 * @throws {CliError}
 */
export async function planJob(
  deps: JobsDeps,
  host: string,
  request: JobRequest,
  update: InputRequest['update'] = async () => [],
  connection?: Connection,
): Promise<JobPlan> {
  const { terminal } = deps
  const folder = followLinks(deps.environment.workingFolder)
  const { flags, decisions = flags, isNotebook = false } = request
  let [path, site]: [JobPlan['path'], JobPlan['site']] = [undefined, undefined]

  async function review(plan: InputPlan) {
    site = undefined
    const outcome = await planPath(deps, plan, {
      ...flags,
      typed: decisions.samePath,
      hasSteps: readLaunch(request, plan).hasSteps,
      async forbidsMounts() {
        site = connection && (await requestSite(deps, connection, { ...plan, flags }, true))
        return site !== undefined && site.found.batch !== 'none' && site.found.forbidsMounts
      },
    })
    path = outcome && 'samePath' in outcome ? outcome : undefined
    return [...findVariables(deps, request, plan).lacks, ...(outcome && 'decide' in outcome ? [outcome] : [])]
  }
  const planned = await planInput(deps, {
    host,
    argv: request.argv,
    flags,
    decisions,
    isNotebook,
    update,
    review,
  })
  const { input, software, scan } = planned
  if (input !== undefined) requireNamedInputs(input, software.argv)
  const { variables, locale } = await planVariables(deps, request, planned)
  const { directives, source, hasSrun, hasRanks, hasSteps } = readLaunch(request, planned)
  const sweep = request.retry?.sweep ?? planTasks(folder, planned, { array: directives.array, ...flags })
  if (sweep !== undefined && flags.resume === true)
    throw new CliError('usage', '--resume is for a single job', {
      hint: "With --shared-folder, a sweep's interrupted task finds its checkpoints.",
    })
  const lacksValue =
    (flags.each ?? flags.values ?? flags.valuesFrom) !== undefined &&
    !request.argv.some((arg) => arg.includes('{}')) &&
    !source.includes('MUSTER_VALUE')
  const withValue = (tokens: readonly string[]) => (lacksValue ? [...tokens, '{}'] : tokens)
  const argv = withValue(planned.argv)

  const texts = listTexts(request, planned)
  if (lacksValue) terminal.note('The command has no {}, so each value becomes its last argument.')
  if (hasRanks && !hasSrun && !MPI_LAUNCHER.test(source))
    terminal.note('The command starts once, on the first worker. To use all of them, it must call mpirun or srun.')
  for (const warning of [
    ...warnAboutDirectives(directives, sweep),
    ...warnAboutUnapplied(scan),
    ...warnAboutAssignments(argv),
  ])
    terminal.warn(warning)
  if (input !== undefined) await reviewInput(deps, input, request)
  for (const note of software.notes) terminal.note(note)
  const hasShape = directives.options.keys().some((name) => /^(nodes|n?tasks|cpus)/.test(name))
  // mpirun starts one process for each of Slurm's tasks, and would refuse to use the CPUs of a single one.
  const ranks = MPI_LAUNCHER.test(source) && !hasShape ? { nodes: 1 } : {}
  return {
    ...request,
    ...planned,
    argv,
    typedArgv: withValue(request.argv),
    flags: { ...ranks, ...flags },
    directives,
    sweep,
    variables,
    locale,
    hasSteps,
    path,
    site,
    mayUseGpu: texts.some((text) => /cuda|gpu|nvidia|torch|jax|tensorflow|keras|cupy/i.test(text)),
    needsOwnJob: usesJobId(texts, directives),
  }
}

/** Finds how a job starts its processes. */
function readLaunch({ argv, flags }: JobRequest, { scan }: InputPlan) {
  const directives = readDirectives(scan.entry?.text ?? '', flags.sbatch)
  const ownScripts = scan.scripts.filter(({ isSubmitted }) => !isSubmitted)
  const source = [argv.join(' '), ...ownScripts.map(({ text }) => text)].join('\n')
  const hasSrun = /^[^#\n]*\bsrun\b/m.test(source)
  const hasRanks = (flags.nodes ?? Number.parseInt(directives.options.get('nodes') ?? '1', 10)) > 1
  return { directives, source, hasSrun, hasRanks, hasSteps: hasRanks || hasSrun }
}

function findVariables(deps: JobsDeps, request: JobRequest, plan: InputPlan) {
  const { storedVariables: stored, declaredVariables: declared } = plan.software
  return findUnnamedVariables(deps, plan.gate.decisions, request.flags, {
    texts: listTexts(request, plan),
    stored,
    declared,
  })
}

async function planVariables(deps: JobsDeps, request: JobRequest, plan: InputPlan) {
  const { flags, retry } = request
  const { inherited, allowed, locale, note } = findVariables(deps, request, plan)
  const named = { ...flags, env: [...allowed, ...(flags.env ?? [])] }
  const given = await readVariables(deps, named, plan.software.storedVariables, plan.software.declaredVariables)
  // A retry has the numbers of its first attempt.
  if (retry !== undefined) return { variables: given, locale }
  if (note !== undefined) deps.terminal.note(note)
  return { variables: { ...given, plain: new Map([...inherited, ...given.plain]) }, locale }
}

/** Returns all that the job is seen to run. */
function listTexts({ argv }: JobRequest, { software, scan }: InputPlan): readonly string[] {
  return [argv.join(' '), software.files.get('variables.sh') ?? '', ...scan.sources.map(({ text }) => text)]
}

/** @param folder - where the command starts */
function planTasks(folder: string, { gate, input }: InputPlan, flags: SweepFlags): Sweep | undefined {
  const isAllowed = (real: string) => flags.valuesFrom !== undefined && gate.allowNamed(flags.valuesFrom)(real)
  return planSweep(flags, { folder, paths: undefined, isAllowed }, (path) => {
    const inJob = input && pathInJob(input, path)
    return inJob && relative(folder, join(gate.root, inJob))
  })
}

function usesJobId(texts: readonly string[], { outputFile = '', errorFile = '' }: Directives): boolean {
  const isNamedByJob = (pattern: string) => /%\d*j/i.test(pattern) && !/%\d*a/.test(pattern)
  // These commands address a task as ARRAY_TASK, as to requeue it after a checkpoint.
  const addressesJob = (text: string) =>
    /\bSLURM_ARRAY_JOB_ID\b/.test(text) && /\b(scontrol|scancel|squeue|sacct|sstat|sbatch)\b/.test(text)
  return (
    texts.some((text) => /\bSLURM_JOB_?ID\b/.test(text) || addressesJob(text)) ||
    [outputFile, errorFile].some(isNamedByJob)
  )
}

/** Names the scripts whose #SBATCH lines neither this job nor a call of `sbatch` applies. */
function warnAboutUnapplied({ scripts, entry }: CommandScan): readonly string[] {
  return scripts.flatMap(({ path, text, isSubmitted }) => {
    if (isSubmitted) return []
    const { applied, late } = splitDirectives(text)
    if (path !== entry?.path && applied.length > 0) {
      return printable(
        `The #SBATCH lines of ${path} do not apply to this job, because the command does not start with that script. Run it directly, or give its options with --sbatch.`,
      )
    }
    // A script that calls sbatch may contain the text of another one.
    return late.length > 0 && !text.includes('sbatch')
      ? printable(`"#SBATCH ${late[0]}" in ${path} does not apply, because it follows the first command. Move it up.`)
      : []
  })
}

function warnAboutDirectives({ ignored, outputFile, errorFile }: Directives, sweep: Sweep | undefined): string[] {
  const warnings = ignored.map((option) => `#SBATCH ${option} does not apply to "muster run", and is ignored.`)
  if (sweep !== undefined && errorFile !== undefined && (outputFile ?? errorFile) !== errorFile)
    warnings.push('A task has one log, so its errors go to the file of #SBATCH --output too.')
  return warnings
}

/** A job that is known to lack an input does not start. */
function requireCompleteData({ datasets }: JobInput): void {
  for (const { folder, files, mounts } of datasets) {
    const withheld = mounts.find(({ inner }) => inner !== '' && !files.stamps.has(inner))
    if (withheld !== undefined) {
      throw new CliError(
        'bad-file',
        printable(`${withheld.name} leads to ${join(folder, withheld.inner)}, which is never copied`),
        {
          hint: 'If the job does not need it, list it in .musterignore.',
        },
      )
    }
    const link = files.outsideLinks.map((path) => join(folder, path)).find((path) => isLocalTarget(followLinks(path)))
    if (link !== undefined) {
      throw new CliError('bad-file', printable(`${link} is a link to ${followLinks(link)}, which the job would lack`), {
        hint: printable(`Link to that from the project itself, or list the link in ${folder}/.musterignore.`),
      })
    }
  }
}

async function reviewInput(deps: JobsDeps, input: JobInput, { flags }: JobRequest): Promise<void> {
  const { terminal, signal } = deps
  requireCompleteData(input)
  const { bytes, fileCount, sizes } = input.files
  if (flags.yes === true || !isLarge(input.files)) return
  const largest = [...sizes].toSorted(([, left], [, right]) => right - left).slice(0, 3)
  const parts = largest.map(([name, size]) => `${printable(name)} ${formatBytes(size)}`).join(', ')
  terminal.warn(`This folder has ${formatBytes(bytes)} in ${formatCount(fileCount, 'file')} (${parts}). ${IGNORE_HINT}`)
  if (terminal.isInteractive && !(await terminal.confirm('Copy it for this job anyway?', signal)))
    throw new CliError('declined', 'Nothing was copied')
}
