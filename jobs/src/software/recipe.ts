import { existsSync, statSync } from 'node:fs'
import { join, relative, resolve } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { decodeText } from '@muster/protocol/encoding/text.ts'
import { formatFirst } from '@muster/protocol/format/count.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { Environment } from '@muster/runtime/workstation/environment.ts'
import { followLinks, pathBelow } from '@muster/runtime/workstation/inspect-file.ts'
import { parse as parseToml } from 'smol-toml'
import { parse as parseYaml } from 'yaml'
import type { OutsidePath } from '../laptop/consent.ts'
import { type Admitted, readAdmitted, type UploadGate } from '../laptop/gate.ts'
import { isEnvironment } from '../laptop/project-files.ts'
import type { Repository } from '../laptop/repository.ts'
import type { CommandScan } from '../laptop/scripts.ts'
import {
  type DeclaredVariable,
  maySendDeclared,
  type NamedVariables,
  type PythonVariables,
} from '../laptop/variables.ts'

/** The largest environment file that is read. Lock files for many platforms have a few megabytes. */
const MAX_BYTES = 16 * 2 ** 20

/** The computer whose packages a job gets. */
export interface Laptop extends Omit<Environment, 'variables'> {
  readonly variables: PythonVariables
  readonly gate: UploadGate
}

/** The user's project and command. */
export interface Project extends Admitted {
  readonly paths: ReadonlySet<string> | undefined
  readonly argv: readonly string[]
  /** Where the command starts, relative to `folder`. */
  readonly subfolder?: string
  readonly scan: CommandScan
  readonly repository?: Repository | undefined
  /** Without it, only the project's files count. */
  readonly laptop?: Laptop
  /** @default none */
  readonly namedVariables?: NamedVariables
}

/** A project whose job gets the user's installed packages. */
export interface ProjectOnLaptop extends Project {
  readonly laptop: Laptop
}

/** What a job's software is taken from. */
export interface Choice {
  readonly source?: string | undefined
  /** The user's virtual or conda environment. */
  readonly prefix?: string
  /** Whether it reproduces what she has installed. */
  readonly isInstalled?: boolean
  readonly existing?: ExistingSoftware
}

/** Software that is on the job's machine already, so that nothing is installed. existing.py activates it. */
export interface ExistingSoftware {
  /** A virtual or conda environment. Empty for what the variables lead to. */
  readonly prefix: string
  /** If that machine is this computer: the project's real path, and the variables that lead to her Python and R. */
  readonly project: string
  readonly variables: Readonly<Record<string, string | undefined>>
  /** The project's folders with software, which its copy lacks. They are relative to it. */
  readonly folders: readonly string[]
}

/** What a worker needs to build an environment. The reader of each format fills it in. */
export interface Recipe {
  /** What was chosen. It is the one line that every run prints. */
  readonly summary: string[]
  /** What was repaired or left out. It is printed when the environment is first installed. */
  readonly notes: string[]
  /** Everything else that the resolution depends on. A change makes a new environment. */
  readonly inputs: string[]
  readonly files: Map<string, string>
  /** Lines of a requirements file. */
  readonly requirements: string[]
  readonly constraints: string[]
  /** Requirements and index options that uv reads from the folder itself. */
  readonly declared: string[]
  /** The R packages that the project's file takes from elsewhere than CRAN or Bioconductor. */
  readonly ownRPackages: string[]
  /** Sources of packages that are not among the uploaded files, with their paths in the job. */
  readonly outside: PackageSource[]
  /** What else the recipe takes from outside the project. */
  readonly readOutside: OutsidePath[]
  /** What activating the user's environment would set. The gate for variables decides which of them the job gets. */
  readonly storedVariables: Map<string, string | undefined>
  /** What the project's files set, whether or not the job gets it. */
  readonly declaredVariables: DeclaredVariable[]
  /**
   * The installed files that the job gets as they are, by the real path of their site-packages or R library. `name` is
   * that of the link in the run's `software/`, and empty for Python's.
   */
  readonly sentPackages: Map<string, { readonly name: string; readonly only: string[] }>
  readonly settings: RecipeSettings
}

/** The source of a package, with its path in the job. */
export interface PackageSource extends OutsidePath {
  readonly name: string
  /** Whether pip has checked it out into an environment inside the project, so that it needs no consent. */
  readonly isCheckout: boolean
}

/** One of the user's installed packages, which the worker takes from an index or from its `url`. */
export interface PinnedPackage {
  readonly name: string
  readonly version: string
  readonly url?: string
  /** Those of her wheel. One with the same tags must have the same `digest` of all its Python files, if that is known. */
  readonly tags: readonly string[]
  readonly digest: string
  /** Hashes of some of her Python files. Any other build must have most of them. */
  readonly sample: readonly string[]
  /** The value of --allow that sends her own copy instead. Empty if that cannot run on a worker. */
  readonly location: string
}

/** One of the user's R packages, which the worker takes from conda if that has it. */
export interface PinnedRPackage {
  /** Conda's name for it. */
  readonly name: string
  /** R's name for it. */
  readonly title: string
  /** The value of --allow that sends her own copy instead. Empty if that cannot run on a worker. */
  readonly location: string
  /** Whether the project's file lists it, or the command's scripts load it by name, directly or not. */
  readonly isRequired: boolean
  /** Whether they load it directly. The worker then checks that it loads. */
  readonly isLoaded: boolean
}

/** The part of a recipe that `Plan` in plan.py reads. Paths are relative to the project. */
export interface RecipeSettings {
  /** The folder that local packages are relative to. */
  root: string
  /** The package managers whose `run` uses this environment. */
  commands: readonly string[]
  /** Acceptable versions of Python, best first. */
  pythons: readonly string[]
  /** More arguments of `uv pip install`. */
  arguments: readonly string[]
  /** Arguments of `uv export`, if there is a uv.lock. */
  export: readonly string[]
  /** The name of pixi's environment. */
  environment: string
  /** The day as of which the index is tried first. */
  date: string
  isScript: boolean
  /** Whether `root` is a package that no requirement lists. */
  isPackage: boolean
  /** Whether a local package takes its version from git, and the job has no repository. */
  needsVersion: boolean

  channels: readonly string[]
  /** Her exact builds, for a worker of the same `platform`. */
  condaBuilds: readonly string[]
  /** What to solve otherwise, strictest first. */
  condaAttempts: readonly { readonly message: string; readonly specs: readonly string[] }[]
  /** How far the version of an `essential` package may differ if no attempt can be solved. Others may then be dropped. */
  loosening: 'none' | 'patch' | 'any'
  essential: readonly string[]
  /** Her versions by conda's names. The job lists those that differ. */
  versions: Readonly<Record<string, string>>

  /** Conda's name for the platform of her installed environment. Empty if the software comes from a file. */
  platform: string
  packages: readonly PinnedPackage[]
  /** Those of her packages that the job does not get, although others may require them. */
  omitted: readonly string[]
  rPackages: readonly PinnedRPackage[]
  condaName: string
  /** Her own packages, which each run installs. `requirement` has pip's arguments, or none if `runFiles` has them. */
  projects: { readonly name: string; readonly version: string; readonly requirement: readonly string[] }[]
  /** Text files for the run's own Python prefix. */
  runFiles: Record<string, string>
}

/** Returns a recipe that installs nothing. */
export function emptyRecipe(): Recipe {
  const settings: RecipeSettings = {
    root: '.',
    commands: [],
    pythons: [],
    arguments: [],
    export: [],
    environment: '',
    date: '',
    isScript: false,
    isPackage: false,
    needsVersion: false,
    channels: [],
    condaBuilds: [],
    condaAttempts: [],
    loosening: 'none',
    essential: [],
    versions: {},
    platform: '',
    packages: [],
    omitted: [],
    rPackages: [],
    condaName: '',
    projects: [],
    runFiles: {},
  }
  return {
    summary: [],
    notes: [],
    inputs: [],
    files: new Map(),
    requirements: [],
    constraints: [],
    declared: [],
    ownRPackages: [],
    outside: [],
    readOutside: [],
    storedVariables: new Map(),
    declaredVariables: [],
    sentPackages: new Map(),
    settings,
  }
}

/** Returns the `commands` for an environment that is not from a file. */
export function listStandIns({ scan }: Project, hasConda: boolean): readonly string[] {
  const condas = hasConda ? ['conda', 'mamba', 'micromamba'] : []
  return ['uv', 'poetry', 'pipenv', ...(scan.programs.has('pdm') ? ['pdm'] : []), ...condas]
}

/** Makes sure that the job gets the source of a package. @returns its path in the job, relative to the project */
export function includeSource({ folder, paths }: Project, recipe: Recipe, source: string, name: string): string {
  const real = followLinks(source)
  const inner = pathBelow(folder, real)
  if (inner === '' || (inner !== undefined && paths?.has(inner))) return inner || '.'
  // What is in the project but not uploaded may be inside the environment, which the job replaces.
  const inJob = inner === undefined ? relative(folder, source) : join('../.muster-packages', name)
  const isThroughLink = !inJob.startsWith('..') && !paths?.has(inJob)
  const isCheckout = /.\/src\/[^/]+$/.test(inner ?? '') && isEnvironment(join(real, '../..'))
  const reason = `the source of ${name}${inner === undefined ? '' : ', which is left out of the upload'}`
  recipe.outside.push({ real, name: isThroughLink ? relative(folder, real) : inJob, reason, isCheckout })
  // Only times are read, because the user has not consented yet.
  for (const file of ['pyproject.toml', 'setup.py', 'setup.cfg'].map((one) => join(real, one)))
    recipe.inputs.push(`${existsSync(file) && statSync(file).mtimeMs}`)
  return isThroughLink ? relative(folder, real) : inJob
}

/** A mapping of YAML or TOML. */
export type Table = Readonly<Record<string, unknown>>

/** Returns the table below these keys, or an empty one. */
export function tableAt(value: unknown, ...keys: readonly string[]): Table {
  const table: Table = typeof value === 'object' && !Array.isArray(value) ? { ...value } : {}
  const [key, ...rest] = keys
  return key === undefined ? table : tableAt(table[key], ...rest)
}

/** Returns a list, or a list of a single value. */
export function listOf(value: unknown): readonly unknown[] {
  return [value ?? []].flat()
}

/** Returns the strings of a list. */
export function stringsOf(value: unknown): readonly string[] {
  return listOf(value).filter((item) => typeof item === 'string')
}

/** Returns the error for an environment file that cannot be used. */
export function badFile(message: string, hint = 'Correct it'): CliError {
  return new CliError('bad-file', message, { hint: `${hint}, or run without it: --software none` })
}

/**
 * Reads a text file as any platform writes it. The text goes to the cluster, and the folder's author may have chosen the
 * path, so the rules of the upload apply.
 *
 * @throws {CliError} bad-file; {TextError}
 */
export function readText(project: Project, path: string): string {
  const { folder } = project
  let bytes: Buffer | undefined
  try {
    const stats = statSync(resolve(folder, path))
    if (!stats.isFile() || stats.size > MAX_BYTES) throw badFile(`${path} is not a file of at most 16 MiB`)
    bytes = readAdmitted(project, path)
  } catch (error) {
    const code = error instanceof CliError ? undefined : systemCode(error)
    if (code === undefined) throw error
    throw badFile(code === 'ENOENT' ? `${path} does not exist` : `Cannot read ${path} (${code})`, 'Check the path')
  }
  if (bytes === undefined) {
    throw badFile(
      printable(`${path} leads to ${followLinks(resolve(folder, path))}, which is not among the uploaded files`),
      'If the job should have it, copy it into this folder and keep it out of .musterignore (a credential also needs --copy-secret)',
    )
  }
  return decodeText(bytes, printable(path))
}

/** Reads a file that need not exist. */
export function readOptional(project: Project, path: string): string {
  return existsSync(resolve(project.folder, path)) ? readText(project, path) : ''
}

/** Parses a file. In YAML every value is a string, so that 3.10 does not become 3.1. */
export function parseTable(format: 'TOML' | 'YAML', text: string, path: string): Table {
  try {
    const options = { schema: 'failsafe', merge: true, uniqueKeys: false, logLevel: 'error' } as const
    return tableAt(format === 'TOML' ? parseToml(text) : parseYaml(text, options))
  } catch (error) {
    if (!(error instanceof Error)) throw error
    const line = 'line' in error ? ` at line ${error.line}` : ''
    throw badFile(`${path} is not valid ${format}: ${error.message.replace(/:?\n.*/s, '')}${line}`)
  }
}

/** Adds a note that names a few of the packages that were repaired in one way. */
export function noteRepair(recipe: Recipe, what: string, names: readonly string[]): void {
  if (names.length > 0) recipe.notes.push(`${what}: ${formatFirst(names, 6)}.`)
}

/**
 * Passes a table of variables through the gate, and returns those that the job gets.
 *
 * @param expands - whether the file's format expands `$NAME`
 */
export function admitVariables(
  { namedVariables = new Map() }: Project,
  recipe: Recipe,
  table: Table,
  { source, expands }: { readonly source: string; readonly expands: boolean },
): readonly DeclaredVariable[] {
  const declared = Object.entries(table).map(([name, written]) => {
    const value = String(written)
    return { name, value, source, isExpanded: expands && value.includes('$') }
  })
  for (const one of declared) recipe.declaredVariables.push(one)
  return declared.filter((one) => maySendDeclared(namedVariables, one))
}

/** Returns the options of `PROGRAM run` in a command, as `--name` or `--name=value`. */
export function runOptions({ argv, scan }: Project, program: string, takesValue: RegExp): readonly string[] {
  const pattern = new RegExp(`^[^#\\n]*\\b${program} +run +(.*)`, 'm')
  const inScript = pattern.exec(scan.commands.join('\n'))
  const rest = argv[0] === program && argv[1] === 'run' ? argv.slice(2) : (inScript?.[1]?.split(/\s+/) ?? [])
  const options: string[] = []
  for (let option = rest.shift(); option?.startsWith('-'); option = rest.shift())
    options.push(takesValue.test(option) ? `${option}=${rest.shift() ?? ''}` : option)
  return options
}
