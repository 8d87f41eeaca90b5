import { createHash } from 'node:crypto'
import { existsSync } from 'node:fs'
import { basename, posix, relative, resolve, sep } from 'node:path'
import { micromambaUrls } from '@muster/contexts/distributions/pinned-tools.ts'
import { TOOL_PINS } from '@muster/contexts/distributions/tool-pins.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { followLinks, pathBelow } from '@muster/runtime/workstation/inspect-file.ts'
import { readSoftwareChoice } from '../cluster/select-cluster.ts'
import { readAdmittedStart } from '../laptop/gate.ts'
import { isCondaList, readCondaFile, readCondaList } from './conda.ts'
import { isOfMachine, parseMachinePrefix, useMachine } from './existing.ts'
import { addOwnR, chooseInstalled, R_COMMAND } from './installed/choose.ts'
import { namesEnvironment, type Redirections, redirectEnvironment } from './installed/find-environment.ts'
import { isPythonPath } from './installed/imports.ts'
import { listUnprovided } from './installed/programs.ts'
import { addPythonPackages } from './installed/python-packages.ts'
import { readUvEnvironment, type UvEnvironment } from './installed/uv-project.ts'
import { listLocaleUses } from './locale-use.ts'
import { readPixi } from './pixi.ts'
import {
  hasDependencies,
  inlineMetadata,
  orderPythonsByDate,
  readPipfileLock,
  readPyproject,
  readRequirements,
  readScript,
} from './python-project.ts'
import { readDescription, readRenvLock, refuseOwnSources } from './r-project.ts'
import {
  badFile,
  type Choice,
  emptyRecipe,
  includeSource,
  noteRepair,
  type Project,
  type ProjectOnLaptop,
  parseTable,
  type Recipe,
  readText,
  type Table,
  tableAt,
} from './recipe.ts'
import { renderRequirements } from './requirements.ts'

/** The files that are used if no more specific one is there, best first. */
const PLAIN_SOURCES = ['Pipfile.lock', 'requirements.txt', 'setup.py']
const R_SOURCES = ['renv.lock', 'DESCRIPTION']
/** Files that are used after the installation, so that a change needs no new environment. */
const USED_LATER = ['variables.sh', 'tasks.toml']

/** A job, as far as its software depends on it. */
export interface SoftwareRequest extends Project {
  /** The value of --software: a file, `none`, `auto` or `HOST:FOLDER`. */
  readonly choice: string | undefined
  /** An address, or the path of an image as the job sees it. */
  readonly image: string | undefined
  readonly isNotebook: boolean
  readonly hasGpus: boolean
  /** The folder of the nearest project file, relative to the project. @default the project */
  readonly sourceFolder?: string
}

/** How a job gets its software. */
export interface SoftwarePlan
  extends Redirections,
    Pick<Recipe, 'outside' | 'readOutside' | 'storedVariables' | 'declaredVariables'> {
  /** What was chosen, in at most one line. */
  readonly notes: readonly string[]
  /** What was repaired, which the worker prints when it first installs the software. */
  readonly details: readonly string[]
  /** The contents of the run's folder `software/`. */
  readonly files: Map<string, string>
  /** The user's environment, the environment file or the image. */
  readonly source: string | undefined
  /** Whether it reproduces what she has installed. */
  readonly isInstalled: boolean
  /** The programs that the command starts, and that the worker itself must have. */
  readonly programs: readonly string[]
  readonly sentPackages: Recipe['sentPackages']
}

/** Chooses a job's software, and describes it so that a worker can install it. @throws {CliError} bad-file, usage */
export function planSoftware(request: SoftwareRequest): SoftwarePlan {
  const remembered = request.choice === undefined && request.image === undefined ? readRemembered(request) : undefined
  const choice = request.choice === 'auto' ? undefined : (request.choice ?? remembered)
  const plan = planChoice({ ...request, choice })
  const note = printable(`Using ${plan.source}, as last time. For your own, add --software auto.`)
  return remembered === undefined ? plan : { ...plan, notes: [note] }
}

function readRemembered({ laptop }: SoftwareRequest): string | undefined {
  return laptop && readSoftwareChoice({ environment: laptop }, laptop.gate.host)
}

function planChoice(request: SoftwareRequest): SoftwarePlan {
  const { folder, argv, paths, laptop, isNotebook, hasGpus } = request
  const image = checkImage(request)
  const recipe = emptyRecipe()
  const chosen: Choice = image === undefined ? (chooseMachine(request, recipe) ?? chooseSoftware(request, recipe)) : {}
  const { source = image, prefix, isInstalled = false, existing } = chosen
  const usesMachine = isOfMachine(source)
  const isInstalling = chosen.source !== undefined && existing === undefined && !usesMachine
  const { files, inputs, settings, outside, readOutside, sentPackages } = recipe
  for (const [name, lines] of Object.entries(isInstalling ? renderRequirements(recipe) : {}))
    files.set(name, lines.map((line) => `${line}\n`).join(''))
  // What each run installs for itself needs no new environment.
  const shared = { ...settings, runFiles: undefined, projects: settings.projects.map(({ name }) => name) }
  const key =
    !isInstalling && image === undefined
      ? ''
      : digest([image, inputs, shared, [...files].filter(([name]) => !USED_LATER.includes(name))])

  const redirections =
    laptop && paths && (isInstalling || existing?.prefix)
      ? redirectEnvironment(request, laptop, chosen)
      : { argv, aliases: [], rewrittenScripts: new Map() }
  noteRepair(recipe, "Selecting this software in the job's copy of", [...redirections.rewrittenScripts.keys()])
  if (isInstalling) refuseIsolatedScripts(request, redirections)
  const pythonPath = image === undefined && existing === undefined ? listPythonPath(request, recipe) : []
  const details = recipe.notes.map((note) => printable(note))
  const plan = {
    ...settings,
    key,
    source: source ?? '',
    project: basename(folder) || 'root',
    image: image ?? '',
    isNotebook,
    hasGpus,
    hasRepository: request.repository !== undefined,
    aliases: redirections.aliases,
    pythonPath,
    details,
    existing,
    usesMachine,
    host: laptop?.gate.host ?? '',
    namesEnvironment: namesEnvironment(request),
    localeUses: listLocaleUses(request.scan),
    files: [...files.keys()],
    tools: describeTools(),
  }
  files.set('plan.json', JSON.stringify({ ...plan, id: digest([plan, [...files]]) }))
  return {
    ...redirections,
    // The worker's Python of that path would lack her packages.
    argv: redirections.argv.map((token, at) =>
      at === 0 && isInstalled && isInstalling && isPythonPath(token) && existsSync(token) ? basename(token) : token,
    ),
    notes: [printable(recipe.summary.join(' '))].filter(Boolean),
    details,
    files,
    source,
    isInstalled,
    programs: image === undefined && laptop && !existing ? listUnprovided({ ...request, laptop }, recipe, prefix) : [],
    outside,
    readOutside,
    storedVariables: recipe.storedVariables,
    declaredVariables: recipe.declaredVariables,
    sentPackages,
  }
}

function chooseMachine(request: SoftwareRequest, recipe: Recipe): Choice | undefined {
  const { laptop, choice } = request
  const prefix = laptop && parseMachinePrefix(choice, laptop.gate.host)
  return laptop && (choice === 'none' || prefix) ? useMachine({ ...request, laptop }, recipe, prefix) : undefined
}

/** Fills in the recipe from what the command would use on this computer, if that has all that the project's file lists. */
function chooseSoftware(request: SoftwareRequest, recipe: Recipe): Choice {
  const { laptop, paths, choice } = request
  const commands = request.scan.commands.join('\n')
  const [path, ...others] = findSources(request, commands)
  const job = laptop && paths && choice === undefined ? { ...request, laptop } : undefined
  const isOwn = job !== undefined && !decidesByItself(job, path, commands)
  const uv = job && !isOwn ? findUvEnvironment(job, path, commands) : undefined
  const read = (scratch: Recipe) => path && readChosenSource(request, scratch, path)
  const installed = job && (isOwn || uv?.isSynced) ? chooseInstalled(job, recipe, path, read, uv?.found) : undefined
  if (installed !== undefined || path === undefined) return installed ?? {}
  const alternatives = others.length === 0 ? '' : ` To use ${others.join(' or ')} instead, add --software FILE.`
  recipe.summary.push(`Using the software of ${path}.${alternatives}`)
  readChosenSource(request, recipe, path)
  refuseOwnSources(recipe, path)
  const inRoot = (name: string) => posix.join(recipe.settings.root, name)
  // A README then says `pip install -r requirements.txt` and `pip install -e .`.
  const listsItself = recipe.requirements.some((line) => /(^| )\.\/($|\[)/.test(line))
  recipe.settings.isPackage ||=
    path === inRoot('requirements.txt') && paths?.has(inRoot('setup.py')) === true && !listsItself
  if (recipe.settings.needsVersion)
    recipe.notes.push('The project gets version 0.0.0, because it has no git repository.')
  dateByCommit(request, recipe, path)
  if (job && uv) addUvExtras(job, recipe, uv)
  if (isOwn || (job && uv)) addOwnR(job, recipe)
  return { source: path }
}

/** @param path - a file by which the command decides itself */
function findUvEnvironment(project: Project, path: string | undefined, commands: string): UvEnvironment | undefined {
  const isUvProject = path !== undefined && !/\bpixi +run\b/.test(commands) && !hasInlineMetadata(project, path)
  return isUvProject ? readUvEnvironment(project, path) : undefined
}

/** Adds the packages that `uv run` would leave in her .venv while it updates the others. */
function addUvExtras(job: ProjectOnLaptop, recipe: Recipe, { found, added }: UvEnvironment): void {
  if (added.packages.length === 0) return
  if (found.isChosenByFolder)
    recipe.readOutside.push({ real: found.prefix, reason: 'the project uses this environment' })
  const names = added.packages.map(({ name }) => name)
  noteRepair(recipe, `Adding from ${found.label}`, names)
  addPythonPackages(job, recipe, added)
}

/** With these options, a Python skips the worker's check in other_python.py. @throws {CliError} bad-file */
function refuseIsolatedScripts({ scan }: Project, { rewrittenScripts }: Redirections): void {
  const programs = new Set(scan.programs.values().map((program) => basename(program)))
  for (const { path, text } of scan.scripts) {
    const line = /^#! *\/\S*\/python[\d.]* +-[a-zA-Z]*[IsS].*/.exec(text)?.[0]
    if (line === undefined || rewrittenScripts.has(path) || !programs.has(basename(path))) continue
    throw new CliError('bad-file', printable(`${path} would run without the job's packages, because of ${line}`), {
      hint: "Change that line to: #!/usr/bin/env python3\nTo use the worker's Python on purpose, add --software none.",
    })
  }
}

/** The paths in the nearest project file are relative to its own folder, also if that is not the project's top. */
function readChosenSource(request: SoftwareRequest, recipe: Recipe, path: string): void {
  const isNearest = request.choice === undefined && posix.dirname(path) === request.sourceFolder
  if (isNearest && !hasInlineMetadata(request, path)) recipe.settings.root = posix.dirname(path)
  readSource(request, recipe, path)
}

/** Whether the command makes its environment match this file, whatever is installed or active. */
function decidesByItself(project: Project, path: string | undefined, commands: string): boolean {
  const name = posix.basename(path ?? '')
  if (/\bpixi +run\b/.test(commands)) return name === 'pixi.toml' || name === 'pyproject.toml'
  const isUvProject =
    name === 'uv.lock' || name === 'pyproject.toml' || (path !== undefined && hasInlineMetadata(project, path))
  return isUvProject && /\buv +run\b(?!.* --no-(sync|project)\b)/.test(commands)
}

/** Somebody else's project without a lock is most likely to work with the packages that its author had. */
function dateByCommit({ repository, paths }: Project, { settings }: Recipe, path: string): void {
  const isLocked =
    path.endsWith('.lock') || settings.environment !== '' || paths?.has(posix.join(settings.root, 'poetry.lock'))
  // Conda's packages would still be today's.
  if (isLocked || settings.condaAttempts.length > 0 || !repository?.isClone || !repository.unmodified.has(path)) return
  settings.date = repository.date ?? ''
  settings.pythons = orderPythonsByDate(settings.pythons, settings.date)
}

/** Returns the job's paths for the user's own folders in PYTHONPATH. */
function listPythonPath(request: SoftwareRequest, recipe: Recipe): readonly string[] {
  const { laptop, paths, choice, folder } = request
  if (laptop === undefined || paths === undefined || choice === 'none') return []
  const entries = laptop.variables.PYTHONPATH ? laptop.variables.PYTHONPATH.split(':') : []
  const folders = entries.map((entry) => followLinks(resolve(laptop.workingFolder, entry))).filter(existsSync)
  const isOwn = (real: string) =>
    pathBelow(folder, real) !== undefined ||
    (Boolean(pathBelow(followLinks(laptop.home), real)) && !real.endsWith('-packages'))
  noteRepair(
    recipe,
    'Leaving out of PYTHONPATH',
    folders.filter((real) => !isOwn(real)),
  )
  const inJob = folders.filter(isOwn).map((real) => includeSource(request, recipe, real, basename(real)))
  noteRepair(recipe, 'Using your PYTHONPATH', inJob)
  return inJob
}

function checkImage({ image, choice }: SoftwareRequest): string | undefined {
  if (image === undefined) return undefined
  if (choice !== undefined && choice !== 'none')
    throw new CliError('usage', '--container and --software cannot be combined', {
      hint: 'Add the packages to the image, or leave out --container.',
    })
  if (/^(docker|oras|library|https?):\/\/\S+$|^\/|\.sif$/.test(image)) return image
  throw new CliError('usage', `"${image}" is not the address of an image or a .sif file`, {
    hint: 'Write it like --container docker://python:3.12',
  })
}

/** Lists the folder's environment files, best first. */
function findSources(request: SoftwareRequest, commands: string): readonly string[] {
  const { folder, subfolder = '', paths, argv, choice } = request
  const inFolder = (path: string) => relative(folder, resolve(folder, subfolder, path)).replaceAll(sep, '/') || '.'
  if (choice !== undefined) return choice === 'none' ? [] : [inFolder(choice)]
  if (paths === undefined) return []
  const script = argv.map(inFolder).find((path, index) => paths.has(path) && (index === 0 || path.endsWith('.py')))
  if (script !== undefined && hasInlineMetadata(request, script)) return [script]
  const nearest = request.sourceFolder ? listSources(request, commands, request.sourceFolder) : []
  return nearest.length > 0 ? nearest : listSources(request, commands, '')
}

function listSources(request: SoftwareRequest, commands: string, folder: string): readonly string[] {
  const pathOf = (name: string) => posix.join(folder, name)
  const has = (name: string) => request.paths?.has(pathOf(name)) === true
  const manifest = has('pyproject.toml')
    ? parseTable('TOML', readText(request, pathOf('pyproject.toml')), pathOf('pyproject.toml'))
    : {}
  const python = has('uv.lock') && has('pyproject.toml') ? 'uv.lock' : 'pyproject.toml'
  const isNamed = (/\buv +run\b/.test(commands) && 'project' in manifest) || /\b(poetry|pdm) +run\b/.test(commands)
  const found = [
    isNamed && python,
    'pixi.toml',
    hasPixi(manifest) && 'pyproject.toml',
    python === 'uv.lock' && python,
    'environment.yml',
    'environment.yaml',
    ...(R_COMMAND.test(commands) ? R_SOURCES : []),
    hasDependencies(manifest) && python,
    ...PLAIN_SOURCES,
    'build-system' in manifest && !('project' in manifest) && 'setup.cfg',
    'renv.lock',
  ].filter((path): path is string => path !== false && has(path))
  // A package without dependencies still has to be installed, for its commands and its src folder.
  return (found.length === 0 && 'project' in manifest ? [python] : [...new Set(found)]).map(pathOf)
}

function hasInlineMetadata(project: Project, path: string): boolean {
  return inlineMetadata(readAdmittedStart(project, path)) !== undefined
}

function hasPixi(manifest: Table): boolean {
  return 'pixi' in tableAt(manifest, 'tool')
}

function readSource(project: Project, recipe: Recipe, path: string): void {
  const text = readText(project, path)
  const name = posix.basename(path)
  const metadata = inlineMetadata(text)
  const manifest = name.endsWith('.toml') ? parseTable('TOML', text, path) : {}
  const isPixi = name === 'pixi.toml' || hasPixi(manifest)
  recipe.settings.commands = ['uv']
  if (metadata === undefined) recipe.inputs.push(text)

  if (metadata !== undefined) readScript(project, recipe, path, metadata)
  else if (isPixi) readPixi(project, recipe, path, manifest)
  else if (['pyproject.toml', 'uv.lock', 'poetry.lock'].includes(name))
    readPyproject(project, recipe, posix.join(path, '../pyproject.toml'), name === 'uv.lock')
  else if (name === 'renv.lock') readRenvLock(recipe, path, text)
  else if (name === 'DESCRIPTION') readDescription(recipe, text)
  else if (name === 'Pipfile.lock') readPipfileLock(project, recipe, path, text)
  else if (/^setup\.(py|cfg)$/.test(name))
    readRequirements(project, recipe, path, `-e ./${posix.relative(recipe.settings.root, posix.dirname(path)) || '.'}`)
  else if (/\.ya?ml$/.test(name)) readCondaFile(project, recipe, path, text)
  else if (isCondaList(text)) readCondaList(project, recipe, path, text)
  else if (/\.(txt|in)$|requirements/.test(name)) readRequirements(project, recipe, path, text)
  else
    throw badFile(
      `${path} is not a known kind of environment file`,
      'Name a requirements.txt, pyproject.toml, uv.lock, setup.py, environment.yml, pixi.toml or renv.lock',
    )
}

function describeTools() {
  const urls = { x86_64: micromambaUrls('x86_64'), aarch64: micromambaUrls('aarch64') }
  return { digest: digest(TOOL_PINS).slice(0, 8), pins: TOOL_PINS, micromambaUrls: urls }
}

function digest(value: unknown): string {
  return createHash('sha256').update(JSON.stringify(value)).digest('hex').slice(0, 20)
}
