import { createHash } from 'node:crypto'
import { basename, posix, relative, resolve, sep } from 'node:path'
import { quoteShell } from '@muster/contexts/bootstrap/shell-quote.ts'
import { micromambaUrls } from '@muster/contexts/distributions/pinned-tools.ts'
import { TOOL_PINS } from '@muster/contexts/distributions/tool-pins.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { CliError } from '../../cli-error.ts'
import { readStart } from '../laptop/inspect-file.ts'
import { readShell } from '../read-shell.ts'
import { isCondaList, readCondaFile, readCondaList } from './conda.ts'
import { readPixi } from './pixi.ts'
import { hasDependencies, inlineMetadata, readPyproject, readRequirements, readScript } from './python-project.ts'
import { badFile, emptyRecipe, type Project, parseTable, type Recipe, readText, type Table, tableAt } from './recipe.ts'
import { renderRequirements } from './requirements.ts'

const SCRIPTS = ['software.sh', 'tools.sh', 'install.sh', 'image.sh', 'commands.sh', 'activate.sh']
/** Files that are used after the installation, so that a change needs no new environment. */
const USED_LATER = ['variables.sh', 'tasks.toml']

/** A job, as far as its software depends on it. */
export interface SoftwareRequest extends Project {
  /** The value of --software. */
  readonly choice: string | undefined
  /** An address, or the path of an image as the job sees it. */
  readonly image: string | undefined
  readonly isNotebook: boolean
  readonly hasGpus: boolean
}

/** How a job gets its software. */
export interface SoftwarePlan {
  /** What was chosen and repaired, for the user. */
  readonly notes: string[]
  /** The contents of the run's folder `software/`. The job sources `software.sh`. */
  readonly files: Map<string, string>
  /** The environment file or the image. */
  readonly source: string | undefined
}

/** Chooses a folder's environment file, and makes a private copy that installs on Linux. */
export function planSoftware(request: SoftwareRequest): SoftwarePlan {
  const { folder, isNotebook, hasGpus } = request
  const image = checkImage(request)
  const [path, ...ignored] = image === undefined ? findSources(request) : []
  const recipe = emptyRecipe()
  if (path !== undefined) {
    const others = ignored.length === 0 ? '' : ` To use ${ignored.join(' or ')} instead, add --software FILE.`
    recipe.notes.push(`Using the software of ${path}.${others}`)
    readSource(request, recipe, path)
    if (recipe.settings.needsVersion) recipe.notes.push('The project gets version 0.0.0, because .git is not uploaded.')
    for (const [name, lines] of Object.entries(renderRequirements(recipe)))
      recipe.files.set(name, lines.map((line) => `${line}\n`).join(''))
  }
  const source = image ?? path
  const { files, inputs, settings } = recipe
  const key =
    source === undefined
      ? ''
      : digest([image, inputs, settings, [...files].filter(([name]) => !USED_LATER.includes(name))])
  for (const name of [...SCRIPTS, ...(isNotebook ? ['notebook.sh'] : [])]) files.set(name, readShell(name))
  const variables = {
    ...settings,
    ...listPins(),
    key,
    source,
    image,
    isNotebook,
    hasGpus,
    project: basename(folder) || 'root',
  }
  files.set(
    'plan.sh',
    renderVariables({ ...variables, files: [...files.keys(), 'plan.sh'], plan: digest([variables, [...files]]) }),
  )
  return { notes: recipe.notes.map((note) => printable(note)), files, source }
}

function checkImage({ image, choice }: SoftwareRequest): string | undefined {
  if (image === undefined) return undefined
  if (choice !== undefined && choice !== 'none')
    throw new CliError('usage', '--image and --software cannot be combined', {
      hint: 'Add the packages to the image, or leave out --image.',
    })
  if (/^(docker|oras|library|https?):\/\/\S+$|^\/|\.sif$/.test(image)) return image
  throw new CliError('usage', `"${image}" is not the address of an image or a .sif file`, {
    hint: 'Write it like --image docker://python:3.12',
  })
}

/** Lists the folder's environment files, best first. */
function findSources(request: SoftwareRequest): readonly string[] {
  const { folder, paths, argv, choice } = request
  const inFolder = (path: string) => relative(folder, resolve(folder, path)).replaceAll(sep, '/') || '.'
  if (choice !== undefined) return choice === 'none' ? [] : [inFolder(choice)]
  if (paths === undefined) return []
  const script = argv.map(inFolder).find((path, index) => paths.has(path) && (index === 0 || path.endsWith('.py')))
  if (script !== undefined && inlineMetadata(readStart(resolve(folder, script))) !== undefined) return [script]
  const manifest = paths.has('pyproject.toml')
    ? parseTable('TOML', readText(request, 'pyproject.toml'), 'pyproject.toml')
    : {}
  const python = paths.has('uv.lock') && paths.has('pyproject.toml') ? 'uv.lock' : 'pyproject.toml'
  const isNamed = (argv[0] === 'uv' && 'project' in manifest) || argv[0] === 'poetry'
  const found = [
    isNamed && python,
    'pixi.toml',
    hasPixi(manifest) && 'pyproject.toml',
    python === 'uv.lock' && python,
    'environment.yml',
    'environment.yaml',
    hasDependencies(manifest) && python,
    'requirements.txt',
  ].filter((path): path is string => path !== false && paths.has(path))
  // A package without dependencies still has to be installed, for its commands and its src folder.
  return found.length === 0 && 'project' in manifest ? [python] : [...new Set(found)]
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
  else if (/\.ya?ml$/.test(name)) readCondaFile(project, recipe, path, text)
  else if (isCondaList(text)) readCondaList(project, recipe, path, text)
  else if (/\.(txt|in)$|requirements/.test(name)) readRequirements(project, recipe, path, text)
  else
    throw badFile(
      `${path} is not a known kind of environment file`,
      'Name a requirements.txt, pyproject.toml, uv.lock, environment.yml or pixi.toml',
    )
}

type Variables = Record<string, string | boolean | undefined | readonly string[]>

function listPins(): Variables {
  const variables: Variables = { pins: digest(TOOL_PINS).slice(0, 8) }
  for (const architecture of ['x86_64', 'aarch64'] as const) {
    variables[`micromamba_urls_${architecture}`] = micromambaUrls(architecture)
    for (const [tool, pins] of Object.entries(TOOL_PINS[architecture])) variables[`pins_${tool}_${architecture}`] = pins
  }
  return variables
}

function renderVariables(variables: Variables): string {
  const lines = Object.entries(variables).map(([name, value]) => {
    const text = typeof value === 'object' ? `(${value.map(quoteShell).join(' ')})` : quoteShell(String(value || ''))
    return `sw_${name.replaceAll(/[A-Z]/g, '_$&').toLowerCase()}=${text}\n`
  })
  return lines.join('')
}

function digest(value: unknown): string {
  return createHash('sha256').update(JSON.stringify(value)).digest('hex').slice(0, 20)
}
