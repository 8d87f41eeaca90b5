import { existsSync, statSync } from 'node:fs'
import { basename, isAbsolute, resolve } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatBytes } from '@muster/protocol/format/bytes.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { CliError } from '../../cli-error.ts'
import type { CliDeps } from '../../deps.ts'
import type { Directives } from '../cluster/batch-system.ts'
import { readDirectives } from '../cluster/slurm.ts'
import { followLinks, readStart } from '../laptop/inspect-file.ts'
import { IGNORE_HINT } from '../laptop/project-files.ts'
import { planSoftware, type SoftwarePlan } from '../software/plan-software.ts'
import { allowNamedFile, type JobInput, listInput, pathBelow, pathInJob } from './data.ts'
import type { JobOptions } from './run-record.ts'
import { planSweep, type Sweep, type SweepFlags } from './sweep.ts'
import { type JobVariables, readVariables, warnAboutAssignments } from './variables.ts'

/** The options that `run` and `notebook` share. */
export interface SubmitFlags extends JobOptions, SweepFlags {
  readonly cluster?: string
  readonly runsFolder?: string
  readonly yes?: boolean
}

/** What the user wants to run. */
export interface JobRequest {
  readonly argv: readonly string[]
  readonly flags: SubmitFlags
  readonly isNotebook?: boolean
  /** The tasks of an earlier run that are repeated. */
  readonly retry?: { readonly run: string; readonly sweep: Sweep } | undefined
}

/** A job, with all that this computer can know about it. */
export interface JobPlan extends JobRequest {
  /** Undefined with --no-copy. */
  readonly input: JobInput | undefined
  readonly directives: Directives
  readonly sweep: Sweep | undefined
  readonly variables: JobVariables
  readonly software: SoftwarePlan
  /** Whether it starts processes through the batch system, which are not its children. */
  readonly hasSteps: boolean
}

/** Above either limit, uploading needs a confirmation. */
const LARGE = { bytes: 1e9, fileCount: 20_000 } as const
const INTERPRETER = /^((ba|da|k|z|t?c)?sh|python[\d.]*|Rscript|julia|perl)$/
const MPI_LAUNCHER = /^[^#\n]*\b(mpirun|mpiexec)\b/m

/** Checks a job before the cluster is contacted, and says what will differ from running it here. @throws {CliError} */
export async function planJob(deps: CliDeps, host: string, request: JobRequest): Promise<JobPlan> {
  const { terminal } = deps
  const folder = deps.environment.workingFolder
  const { flags, isNotebook = false } = request
  const variables = await readVariables(deps, flags)
  const { input, image } = await planInput(deps, host, flags)
  const script = input === undefined ? '' : readScript(input, request.argv)
  const directives = readDirectives(script)
  await checkValuesFile(deps, flags)
  const sweep =
    request.retry?.sweep ??
    planSweep({ array: directives.array, ...flags }, folder, (path) => input && pathInJob(input, path))
  const source = `${request.argv.join(' ')}\n${script}`
  const lacksValue =
    (flags.each ?? flags.values ?? flags.valuesFrom) !== undefined &&
    !request.argv.some((arg) => arg.includes('{}')) &&
    !source.includes('MUSTER_VALUE')
  const argv = lacksValue ? [...request.argv, '{}'] : request.argv
  const isNamed =
    flags.software === undefined ? undefined : await allowNamedFile(deps, flags.software, flags.copySecret)
  const software = planSoftware({
    folder,
    paths: input && new Set(input.files.stamps.keys()),
    isAllowed: (real) => (input && pathInJob(input, real)) !== undefined || isNamed?.(real) === true,
    argv,
    choice: flags.software,
    image,
    isNotebook,
    hasGpus: flags.gpus !== undefined || /^#SBATCH.*(--gpus|gres.gpu|-G)/m.test(script),
  })
  const hasSrun = /^[^#\n]*\bsrun\b/m.test(source)
  const hasRanks = (flags.nodes ?? Number.parseInt(directives.options.get('nodes') ?? '1', 10)) > 1

  if (lacksValue) terminal.note('The command has no {}, so each value becomes its last argument.')
  if (hasRanks && !hasSrun && !MPI_LAUNCHER.test(source))
    terminal.note('The command starts once, on the first worker. To use all of them, it must call mpirun or srun.')
  for (const warning of [...warnAboutDirectives(directives, sweep), ...warnAboutAssignments(argv)])
    terminal.warn(warning)
  if (input !== undefined) await reviewInput(deps, input, request)
  for (const note of software.notes) terminal.note(note)
  // mpirun starts one process for each of Slurm's tasks, and would refuse to use the CPUs of a single one.
  const ranks = MPI_LAUNCHER.test(source) && directives.options.size === 0 ? { nodes: 1 } : {}
  const hasSteps = hasRanks || hasSrun
  return { ...request, argv, flags: { ...ranks, ...flags }, input, directives, sweep, variables, software, hasSteps }
}

/** An image on this computer is uploaded like data. Any other name is for the cluster to resolve. */
async function planInput(deps: CliDeps, host: string, { copy, data = [], copySecret = [], image }: SubmitFlags) {
  if (copy === false) {
    if (data.length === 0) return { input: undefined, image }
    throw new CliError('usage', "--data appears in the job's copy of this folder", { hint: 'Leave out --no-copy.' })
  }
  const local = [image ?? []]
    .flat()
    .map((path) => resolve(deps.environment.workingFolder, path))
    .find(existsSync)
  const input = await listInput(deps, host, data.concat(local ?? []), copySecret)
  return { input, image: local === undefined ? image : pathInJob(input, local) }
}

/** The lines of --values-from go to the cluster, so the rules of the upload apply. A pipe is always the user's own. */
async function checkValuesFile(deps: CliDeps, { valuesFrom, copySecret }: SubmitFlags): Promise<void> {
  if (valuesFrom === undefined || /^\/dev\/(stdin|fd\/\d+)$/.test(valuesFrom)) return
  const path = resolve(deps.environment.workingFolder, valuesFrom)
  if (!existsSync(path) || statSync(path).isFIFO()) return
  const real = followLinks(path)
  const isAllowed = await allowNamedFile(deps, valuesFrom, copySecret)
  if (isAllowed(real)) return
  throw new CliError('bad-file', printable(`${valuesFrom} leads to ${real}, which is not among the uploaded files`), {
    hint: 'If the job should have its lines, give that path to --values-from. A credential also needs --copy-secret.',
  })
}

/** Reads the script of `./job.sh` or `bash job.sh`, or the file of `make`. Empty for any other command. */
function readScript(input: JobInput, argv: readonly string[]): string {
  // Its #SBATCH lines go to the cluster, so a link in the folder must not lead to another file of this computer.
  const read = (name: string) => {
    const path = resolve(input.folder, name)
    return isAbsolute(name) || pathInJob(input, path) !== undefined ? readStart(path) : ''
  }
  const [program = '', ...args] = argv.slice(argv.findIndex((arg) => !/^\w+=/.test(arg)))
  if (program === 'make') return read('Makefile')
  const path = INTERPRETER.test(basename(program)) ? args.find((arg) => !arg.startsWith('-')) : program
  const text = path === undefined ? '' : read(path)
  return text.includes('\0') ? '' : text
}

function warnAboutDirectives({ ignored, outputFile, errorFile }: Directives, sweep: Sweep | undefined): string[] {
  const warnings = ignored.map((option) => `#SBATCH ${option} does not apply to "muster run", and is ignored.`)
  if (sweep !== undefined && errorFile !== undefined && (outputFile ?? errorFile) !== errorFile)
    warnings.push('A task has one log, so its errors go to the file of #SBATCH --output too.')
  return warnings
}

/** Warns about arguments that name something on this computer which the job will not find under that name. */
function warnAboutPaths(input: JobInput, argv: readonly string[], home: string): readonly string[] {
  return argv.flatMap((arg, at) => {
    const text = arg.replace(/^-*[\w-]+=/, '')
    const path = resolve(input.folder, text)
    const isInside = pathBelow(input.folder, path) !== undefined
    const isLocal = isAbsolute(text) ? isInside || pathBelow(home, path) !== undefined : !isInside
    if (!isLocal || !existsSync(path)) return []
    const name = path === input.folder ? '.' : pathInJob(input, path)
    const remedy = at === 0 ? '' : ' To send it along, use --data.'
    return printable(`${text} is a path on this computer.${name === undefined ? remedy : ` In the job, it is ${name}`}`)
  })
}

async function reviewInput(deps: CliDeps, input: JobInput, { argv, flags }: JobRequest): Promise<void> {
  const { terminal, environment, signal } = deps
  const listed = (kind: 'credentials' | 'outsideLinks') => [
    ...input.files[kind],
    ...input.datasets.flatMap(({ name, files, isFolder }) =>
      files[kind].map((path) => (isFolder ? `${name}/${path}` : name)),
    ),
  ]
  const credentials = printable(listed('credentials').join(', '))
  const links = printable(listed('outsideLinks').slice(0, 5).join(', '))
  if (credentials !== '')
    terminal.warn(`Credentials are not copied: ${credentials}. If the job needs one, add --copy-secret FILE.`)
  if (links !== '')
    terminal.warn(
      `These links are absolute or lead outside, so they may dangle in the job: ${links}. Make them relative, or name each with --data.`,
    )
  for (const warning of warnAboutPaths(input, argv, environment.home).slice(0, 3)) terminal.warn(warning)

  const { bytes, fileCount, sizes } = input.files
  if (flags.yes === true || (bytes <= LARGE.bytes && fileCount <= LARGE.fileCount)) return
  const largest = [...sizes].toSorted(([, left], [, right]) => right - left).slice(0, 3)
  const parts = largest.map(([name, size]) => `${printable(name)} ${formatBytes(size)}`).join(', ')
  terminal.warn(`This folder has ${formatBytes(bytes)} in ${formatCount(fileCount, 'file')} (${parts}). ${IGNORE_HINT}`)
  if (terminal.isInteractive && !(await terminal.confirm('Copy it for this job anyway?', signal)))
    throw new CliError('declined', 'Nothing was copied')
}
