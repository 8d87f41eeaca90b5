import { existsSync } from 'node:fs'
import { isAbsolute, join, relative, resolve } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatFirst } from '@muster/protocol/format/count.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { followLinks, pathBelow } from '@muster/runtime/workstation/inspect-file.ts'
import { LOCALHOST } from '../cluster/local-connection.ts'
import { warnAboutPending } from '../cluster/pending-results.ts'
import type { JobsDeps } from '../deps.ts'
import { chooseProject, findFolderAbove, promptForProject } from '../laptop/choose-project.ts'
import { openGate, type UploadGate } from '../laptop/gate.ts'
import { findProjectRoot, findRepositoryTop } from '../laptop/project-root.ts'
import { type Repository, readRepository } from '../laptop/repository.ts'
import { type CommandScan, scanCommand } from '../laptop/scripts.ts'
import { listNamedVariables, selectPythonVariables } from '../laptop/variables.ts'
import { planSoftware, type SoftwarePlan } from '../software/plan-software.ts'
import { attach, type JobInput, listInput, pathInJob } from './data.ts'
import { findOutsidePaths, findQuotedNeighbors, requireNamedInputs, translateArguments } from './outside-paths.ts'
import type { JobOptions } from './run-record.ts'

/** A job's files and software. Each decides a part of the other. */
export interface InputPlan {
  readonly gate: UploadGate
  /** Undefined with --no-copy. */
  readonly input: JobInput | undefined
  readonly software: SoftwarePlan
  readonly scan: CommandScan
  /** The command, with the job's paths instead of this computer's. */
  readonly argv: readonly string[]
  /** Files that the job gets beside or instead of the uploaded ones, relative to the project. */
  readonly addedFiles: ReadonlyMap<string, Buffer>
  readonly repository: Repository | undefined
}

/** What decides a job's files and software. */
export interface InputRequest {
  readonly host: string
  readonly argv: readonly string[]
  readonly flags: JobOptions & {
    readonly allow?: readonly string[]
    readonly allowWrite?: readonly string[]
    readonly project?: string
  }
  readonly isNotebook: boolean
}

/** Finds all that a job needs, and gets the user's consent for what is outside its project. @throws {CliError} */
export async function planInput(deps: JobsDeps, request: InputRequest): Promise<InputPlan> {
  const { copy, project } = request.flags
  const nearest = findProjectRoot(deps.environment)
  const root = copy === false ? nearest : await chooseProject(deps, project)
  await warnAboutPending(deps, root)
  return await planInProject(deps, request, root, nearest)
}

/** @param nearest - the folder whose files choose the software */
async function planInProject(deps: JobsDeps, request: InputRequest, root: string, nearest: string): Promise<InputPlan> {
  const { environment } = deps
  const { host, flags } = request
  const start = followLinks(environment.workingFolder)
  const gate = await openGate(deps, host, root, flags)
  const { listed, image } = await listWithImage(deps, gate, flags)
  const scan = scanCommand(request.argv, listed)
  const repository = listed && readRepository(environment, gate, listed.files)
  const isNamed = flags.software === undefined ? undefined : gate.allowNamed(flags.software)
  const batchOptions = [
    ...(flags.sbatch ?? []),
    ...scan.scripts.flatMap(({ text }) => text.match(/^#SBATCH.*/gm) ?? []),
  ]
  const software = planSoftware({
    folder: root,
    subfolder: relative(root, start),
    sourceFolder: pathBelow(root, nearest) ?? '',
    paths: listed && new Set(listed.files.stamps.keys()),
    isAllowed: (real) => (listed && pathInJob(listed, real)) !== undefined || isNamed?.(real) === true,
    argv: request.argv,
    scan,
    repository,
    laptop: { ...environment, variables: selectPythonVariables(environment), gate },
    namedVariables: listNamedVariables(environment, flags),
    choice: flags.software,
    image,
    isNotebook: request.isNotebook,
    hasGpus: flags.gpus !== undefined || batchOptions.some((option) => /--gpus|gres.gpu|(^|\s)-G/.test(option)),
  })
  if (listed === undefined)
    return { gate, input: undefined, software, scan, argv: request.argv, addedFiles: new Map(), repository }

  // An example with its own requirements may be a part of the package that it imports.
  const outer = software.outside.find(({ real }) => real !== root && pathBelow(real, root) !== undefined)
  if (outer !== undefined) {
    if (pathBelow(findRepositoryTop(environment) ?? root, outer.real) === undefined) await gate.consent.require([outer])
    return await planInProject(deps, request, outer.real, outer.real)
  }
  const found = findOutsidePaths(listed, software.argv, scan.sources, followLinks(environment.home))
  // On a login node, links and absolute paths lead to the same files in the job.
  const outside =
    host === LOCALHOST
      ? found.filter(({ name, real }) => name.startsWith('..') && !request.argv.join().includes(real))
      : found
  const named = outside.filter(({ name, real }) => name.startsWith('..') && !gate.consent.covers(real))
  const quoted = findQuotedNeighbors(listed, scan.sources).filter(
    (path) => pathInJob(listed, path) === undefined && !found.some(({ real }) => pathBelow(path, real) !== undefined),
  )
  const above = await proposeFolderAbove(deps, root, [...named.map(({ real }) => real), ...quoted])
  if (above?.isChosen) return await planInProject(deps, request, above.folder, nearest)
  const option = above && printable(`To send all of ${above.folder}, add --project ${relative(start, above.folder)}`)
  if (option !== undefined && quoted.length > 0 && !deps.terminal.isInteractive)
    deps.terminal.warn(`${formatUses(root, quoted)}, which it does not get. ${option}`)
  await gate.consent.require(
    [...outside, ...software.outside.filter(({ isCheckout }) => !isCheckout), ...software.readOutside],
    option && `${option} instead. `,
  )
  const attachments = [...outside, ...software.outside.map((one) => ({ ...one, kind: 'copy' as const }))]
  for (const [real, sent] of software.sentPackages) attachments.push({ ...sent, real, reason: '', kind: 'packages' })
  const input = await attach(deps, gate, host === LOCALHOST ? withAbsoluteLinks(listed) : listed, attachments)

  requireNamedInputs(input, software.argv)
  const rewritten = Array.from(software.rewrittenScripts, ([path, text]) => [path, Buffer.from(text)] as const)
  const addedFiles = new Map([
    ...(repository?.renderFiles((path) => software.rewrittenScripts.has(path)) ?? []),
    ...rewritten,
  ])
  const argv = translateArguments(input, software.argv)
  return {
    gate,
    input,
    software,
    scan: withOutsideScripts(scan, gate, input, request.argv),
    argv,
    addedFiles,
    repository,
  }
}

/** Asks whether the folder that holds the project and these real paths is the project. Undefined if there is none to offer. */
async function proposeFolderAbove(deps: JobsDeps, root: string, paths: readonly string[]) {
  const folder = await findFolderAbove(deps, root, paths)
  if (folder === undefined) return undefined
  const reason = `${formatUses(root, paths)}.`
  return {
    folder,
    isChosen: deps.terminal.isInteractive && (await promptForProject(deps, root, folder, reason)) === folder,
  }
}

function formatUses(root: string, paths: readonly string[]): string {
  const names = paths.map((path) => relative(root, path))
  return printable(`The job seems to use ${formatFirst(names, 3)}`)
}

/** A script outside the project can be read only once the user has consented to it. Its #SBATCH lines go to the cluster. */
function withOutsideScripts(scan: CommandScan, gate: UploadGate, input: JobInput, argv: readonly string[]) {
  if (input.datasets.length === 0 && !argv.some(isAbsolute)) return scan
  const isAllowed = (real: string, name: string) =>
    pathInJob(input, real) !== undefined || (isAbsolute(name) && argv.includes(name) && gate.allowNamed(name)(real))
  return scanCommand(argv, { ...input, isAllowed })
}

/** An image on this computer is uploaded like data. Any other name is for the cluster to resolve. */
async function listWithImage(deps: JobsDeps, gate: UploadGate, { copy, data = [], container: image }: JobOptions) {
  if (copy === false) {
    if (data.length === 0) return { listed: undefined, image }
    throw new CliError('usage', "--data appears in the job's copy of this folder", { hint: 'Leave out --no-copy.' })
  }
  const path = image && resolve(deps.environment.workingFolder, image)
  const local = path && existsSync(path) ? path : undefined
  const list = () => listInput(deps, gate, data.concat(local ?? []))
  const first = await list()
  const listed = (await gate.confirmEnvFiles(first.files)) ? await list() : first
  return { listed, image: local === undefined ? image : pathInJob(listed, local) }
}

function withAbsoluteLinks(input: JobInput): JobInput {
  const { folder, files } = input
  const absolute = files.outsideLinks.map((path) => [path, followLinks(join(folder, path))] as const)
  return { ...input, files: { ...files, links: new Map([...files.links, ...absolute]) } }
}
