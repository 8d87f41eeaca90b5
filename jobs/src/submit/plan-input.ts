import { existsSync } from 'node:fs'
import { dirname, isAbsolute, join, relative, resolve } from 'node:path'
import { quoteForDisplay } from '@muster/protocol/encoding/shell-quote.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { followLinks, pathBelow } from '@muster/runtime/workstation/inspect-file.ts'
import { LOCALHOST } from '../cluster/local-connection.ts'
import type { JobsDeps } from '../deps.ts'
import { chooseProject, findFolderAbove, proposeFolderAbove } from '../laptop/choose-project.ts'
import type { DecisionFlags } from '../laptop/consent.ts'
import { openGate, type UploadGate } from '../laptop/gate.ts'
import { prepareRepositories } from '../laptop/job-repositories.ts'
import { type Lack, settle } from '../laptop/lacks.ts'
import { findProjectRoot, findRepositoryTop, listCandidateRoots } from '../laptop/project-root.ts'
import { type Repository, readRepository } from '../laptop/repository.ts'
import { type CommandScan, scanCommand } from '../laptop/scripts.ts'
import { listNamedVariables, selectPythonVariables } from '../laptop/variables.ts'
import { planSoftware, type SoftwarePlan } from '../software/plan-software.ts'
import { type Attachment, attach, type JobInput, listInput, pathInJob } from './data.ts'
import { findAbsolutePaths, findOutsidePaths, findQuotedNeighbors, translateArguments } from './outside-paths.ts'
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
  readonly flags: JobOptions & { readonly project?: string }
  readonly decisions: DecisionFlags
  readonly isNotebook: boolean
  /** Brings a project up to date before its files are listed. @returns the questions about what it still lacks */
  update(gate: UploadGate): Promise<readonly Lack[]>
  /** Returns the further questions that belong into the same prompt. It is called again after each prompt. */
  review(plan: InputPlan): Promise<readonly Lack[]>
}

/** Where a job is planned. */
interface Project {
  readonly root: string
  /** Whether the user has said that this is the project. */
  readonly isChosen: boolean
  /** The folder whose files choose the software. */
  readonly nearest: string
}

/**
 * Finds all that a job needs, and asks about what it would lack. Planning leaves out whatever has no yes, and is repeated
 * after a prompt. A second prompt comes only if a yes has revealed more, such as a credential in an allowed folder.
 *
 * @throws {CliError}
 */
export async function planInput(deps: JobsDeps, request: InputRequest): Promise<InputPlan> {
  const { host, flags } = request
  const nearest = findProjectRoot(deps.environment)
  let outer: Project | undefined
  let earlier: UploadGate | undefined
  for (;;) {
    const chosen = flags.copy === false ? { root: nearest, isChosen: true } : await chooseProject(deps, flags.project)
    const project = outer ?? { ...chosen, nearest }
    const gate = await openGate(deps, host, project.root, request.decisions)
    // What she has answered still holds when a folder above becomes the project.
    await gate.decisions.record(
      earlier?.decisions.list().filter(([topic]) => gate.decisions.get(topic) === undefined) ?? [],
    )
    earlier = gate
    const lacks = flags.copy === false ? [] : [...(await request.update(gate))]
    const plan = await planInProject(deps, request, gate, project, lacks).catch((error: unknown) => {
      // The file that is missing may be one that she has not been asked about yet.
      if (error instanceof CliError && error.code === 'bad-file' && gate.lacks.length > 0) return undefined
      throw error
    })
    if (typeof plan === 'string') {
      outer = { root: plan, nearest: plan, isChosen: true }
      continue
    }
    const open = [...gate.lacks, ...((plan && (await request.review(plan))) ?? []), ...lacks]
    if (plan === undefined || open.length > 0) await settle(deps, host, open)
    else return plan
  }
}

/** @param lacks - receives those that are not the gate's @returns the plan, or a larger project to plan in instead */
async function planInProject(
  deps: JobsDeps,
  request: InputRequest,
  gate: UploadGate,
  { root, nearest, isChosen }: Project,
  lacks: Lack[],
): Promise<InputPlan | string> {
  const { environment } = deps
  const { host, flags } = request
  const start = followLinks(environment.workingFolder)
  const { listed, image } = await listWithImage(deps, gate, flags)
  const scan = scanCommand(request.argv, listed)
  const repository = listed && readRepository(environment, root)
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
    namedVariables: listNamedVariables(environment, flags, gate.decisions.listAllowed('variable')),
    choice: flags.software,
    image,
    isNotebook: request.isNotebook,
    hasGpus: flags.gpus !== undefined || batchOptions.some((option) => /--gpus|gres.gpu|(^|\s)-G/.test(option)),
  })
  if (listed === undefined)
    return { gate, input: undefined, software, scan, argv: request.argv, addedFiles: new Map(), repository }

  // An example with its own requirements may be a part of the package that it imports.
  const outer = software.outside.find(({ real }) => real !== root && pathBelow(real, root) !== undefined)
  if (outer !== undefined && gate.consent.require([outer]).length > 0) return outer.real
  const { attachments, proposal } = planOutside(deps, request, gate, { listed, software, scan, isChosen })
  if (proposal !== undefined) lacks.push(proposal)
  const uses = {
    scan,
    allow: request.decisions.allow,
    known: [...attachments, ...software.outside, ...software.readOutside],
  }
  attachments.push(...gate.consent.request(await findAbsolutePaths(deps, gate, listed, uses)))
  const needed = [...software.outside.filter(({ isCheckout }) => !isCheckout), ...software.readOutside]
  // Until then, the job cannot start, and nothing of its software is listed.
  if (gate.consent.require(needed).length < needed.length)
    return { gate, input: listed, software, scan, argv: request.argv, addedFiles: new Map(), repository }
  attachments.push(...software.outside.map((one) => ({ ...one, kind: 'copy' as const })))
  for (const [real, sent] of software.sentPackages) attachments.push({ ...sent, real, reason: '', kind: 'packages' })
  const input = await attach(deps, gate, host === LOCALHOST ? withAbsoluteLinks(listed) : listed, attachments)

  const rewritten = Array.from(software.rewrittenScripts, ([path, text]) => [path, Buffer.from(text)] as const)
  const repositories = prepareRepositories(environment, {
    gate,
    uploaded: input.files,
    mounted: input.datasets.flatMap(({ mounts }) => mounts.map(({ name }) => name)),
    isRewritten: (path) => software.rewrittenScripts.has(path),
    hasHistory: flags.gitHistory === true,
  })
  const addedFiles = new Map([...repositories.files, ...rewritten])
  const argv = translateArguments(input, software.argv)
  return {
    gate,
    input: { ...input, repositories },
    software,
    scan: withOutsideScripts(scan, gate, input, request.argv),
    argv,
    addedFiles,
    repository,
  }
}

/** Returns the paths outside the project that the job uses and may have. The others become questions, or one offer. */
function planOutside(
  deps: JobsDeps,
  { host, argv }: InputRequest,
  gate: UploadGate,
  { listed, software, scan, isChosen }: Pick<InputPlan, 'software' | 'scan'> & { listed: JobInput; isChosen: boolean },
): { readonly attachments: Attachment[]; readonly proposal: Lack | undefined } {
  const { environment } = deps
  const { root, consent } = gate
  const found = findOutsidePaths(listed, software.argv, scan.sources, followLinks(environment.home))
  const above = listCandidateRoots(environment).filter((folder) => pathBelow(folder, root))
  // Without git, only the next folder is likely to belong to the same work.
  const searched = findRepositoryTop(environment) ? above : above.filter((folder) => folder === dirname(root))
  const known = [...found, ...software.outside]
  const guessed = findQuotedNeighbors(listed, scan.sources, searched).filter(
    ({ real }) => (!isChosen || consent.has(real)) && !known.some((one) => pathBelow(real, one.real) !== undefined),
  )
  // On a login node, links and absolute paths lead to the same files in the job.
  const isNeeded = ({ name, real }: Attachment) =>
    host !== LOCALHOST || (name.startsWith('..') && !argv.join().includes(real))
  const outside = [...found, ...guessed].filter(isNeeded)

  const open = outside.filter(({ name, real }) => name.startsWith('..') && consent.decisionFor(real) === undefined)
  const paths = open.map(({ real }) => real)
  const folder = isChosen ? undefined : findFolderAbove(deps, root, paths)
  const proposal = folder === undefined ? undefined : proposeFolderAbove(deps, gate, folder, paths)
  const option = folder && `--project ${quoteForDisplay(relative(followLinks(environment.workingFolder), folder))}`
  const isProposed = ({ real }: Attachment) =>
    proposal !== undefined && consent.decisionFor(real) === undefined && pathBelow(proposal.name, real) !== undefined
  const advice =
    proposal === undefined ? option && `If all of ${folder} is the project, add ${option} instead.` : undefined
  return {
    attachments: [
      ...consent.request(
        outside.filter((one) => !isProposed(one)),
        advice,
      ),
    ],
    proposal,
  }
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
  const listed = await listInput(deps, gate, data.concat(local ?? []))
  return { listed, image: local === undefined ? image : pathInJob(listed, local) }
}

function withAbsoluteLinks(input: JobInput): JobInput {
  const { folder, files } = input
  const absolute = files.outsideLinks.map((path) => [path, followLinks(join(folder, path))] as const)
  return { ...input, files: { ...files, links: new Map([...files.links, ...absolute]) } }
}
