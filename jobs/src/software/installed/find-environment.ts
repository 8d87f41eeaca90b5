import { createHash } from 'node:crypto'
import { existsSync } from 'node:fs'
import { basename, dirname, isAbsolute, join, relative, resolve } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { followLinks, pathBelow, pathsIn } from '@muster/runtime/workstation/inspect-file.ts'
import { readRecord } from '../../laptop/gate.ts'
import { isEnvironment } from '../../laptop/project-files.ts'
import { findProjectRoot, listCandidateRoots } from '../../laptop/project-root.ts'
import type { Choice, Laptop, Project } from '../recipe.ts'

/** The environment that a command would use on this computer. */
export interface FoundEnvironment {
  /** A real path. */
  readonly prefix: string
  /** What the user calls it. */
  readonly label: string
  /** Whether only the folder's own files lead to it. Outside the project, it then needs the user's consent. */
  readonly isChosenByFolder: boolean
}

/** The path before `/bin/NAME` or conda's startup script. It may start with a variable. */
const PREFIX_IN_TEXT =
  /(?<=^|[\s"'=;&|(!@])((?:[\w~./+-]|\$\w+|\$\{\w+\}){1,300}?)(?=\/(?:(?:conda)?bin\/[\w.-]+|etc\/profile\.d\/\w+\.sh)(?![\w./-]))/gm
const CONDA_NAME =
  /(?:(?:conda|mamba) +(?:activate|run\b(?: +--[\w-]+)* +(?:-[np]|--name|--prefix))|(?:source|\.) +(?:\S*\/)?activate)[ =]+["']?([\w~./][\w~./+-]*)/g
const USUAL_NAMES = ['.venv', 'venv', 'env', '.env', '.conda']
const CONDA_HOMES = [
  '.conda',
  'miniforge3',
  'mambaforge',
  'miniconda3',
  'anaconda3',
  'micromamba',
  '.local/share/mamba',
]
const MANAGED = [
  { program: 'poetry', file: '', folders: ['.cache/pypoetry/virtualenvs', 'Library/Caches/pypoetry/virtualenvs'] },
  { program: 'pipenv', file: 'Pipfile', folders: ['.local/share/virtualenvs'] },
] as const
/** Where the job has a view of its environment. The braces make it valid in a Makefile too. */
const IN_JOB = `\${MUSTER_RUN}/software/venv`

/** Whether a conda prefix is the installation itself, which has hundreds of packages that no project needs. */
export const isCondaBase = (prefix: string) =>
  existsSync(join(prefix, 'condabin')) && basename(dirname(prefix)) !== 'envs'

/**
 * Finds the environment that the command names, or else the active one, or else one in the project.
 *
 * @returns `elsewhere` if the command activates one that this computer lacks
 * @throws {CliError} usage - the command names several
 */
export function findEnvironment(project: Project, laptop: Laptop): FoundEnvironment | 'elsewhere' | undefined {
  const [command = '', ...others] = project.scan.commands
  const locate = (text: string) => Array.from(text.matchAll(PREFIX_IN_TEXT), ([path]) => expand(laptop, path))
  const names = [command, ...others].flatMap((text) => Array.from(text.matchAll(CONDA_NAME), ([, name = '']) => name))
  const { paths = [], plain = [] } = Object.groupBy(names, (name) => (name.includes('/') ? 'paths' : 'plain'))
  const registered = plain.flatMap((name) => listCondaEnvironments(laptop).find((one) => basename(one) === name) ?? [])
  const typed = [...locate(command), ...project.argv.slice(0, 1).flatMap((program) => prefixOf(laptop, program) ?? [])]
  const isOwn = (path: string) => isEnvironment(path) && !isCondaBase(path)
  const named = [
    ...typed,
    ...registered,
    ...paths.map((path) => expand(laptop, path)),
    ...others.flatMap(locate),
  ].filter(isOwn)
  const distinct = [...new Set(named.map((path) => followLinks(path)))]
  if (distinct.length > 1) {
    throw new CliError(
      'usage',
      printable(`The command uses several environments, and a job has one: ${distinct.join(', ')}`),
      {
        hint: 'Run each step as its own job; the next one continues from its files. Or install all from one file with --software FILE.',
      },
    )
  }
  const { VIRTUAL_ENV, CONDA_PREFIX } = laptop.variables
  const python = findOnPath(laptop, 'python') ?? findOnPath(laptop, 'python3')
  const active = [python && dirname(dirname(python)), VIRTUAL_ENV, CONDA_PREFIX]
    .flatMap((path) => path || [])
    .filter(isOwn)
  if (named.length === 0 && names.some((name) => name !== 'base')) return 'elsewhere'
  const managed = findManaged(project, laptop)
  const [path] = [...named, ...active, ...listProjectEnvironments(laptop), ...managed]
  if (path === undefined) return undefined
  const prefix = followLinks(path)
  const isHers =
    [...active, ...registered, ...managed].some((one) => followLinks(one) === prefix) || typed.includes(prefix)
  const isInProject =
    listCandidateRoots(laptop).some((folder) => dirname(prefix) === folder) ||
    pathBelow(project.folder, prefix) !== undefined
  const name = existsSync(join(prefix, 'conda-meta')) ? `conda environment ${basename(prefix)}` : `environment ${path}`
  return {
    prefix,
    label: `your ${isInProject ? relative(project.folder, prefix) : name}`,
    isChosenByFolder: !isHers && !isInProject,
  }
}

/** By default, Poetry and Pipenv keep a project's environment in the home, with a hash of its path in the name. */
function findManaged({ scan }: Project, laptop: Laptop): readonly string[] {
  const found = MANAGED.filter(({ program }) => scan.programs.has(program)).flatMap(({ file, folders }) => {
    const path = join(followLinks(findProjectRoot(laptop)), file)
    const hash = createHash('sha256').update(path).digest('base64url').slice(0, 8)
    return folders
      .flatMap((folder) => pathsIn(join(laptop.home, folder)))
      .filter((one) => basename(one).includes(`-${hash}`) && isEnvironment(one))
  })
  // With one for each version of Python, only the tool knows which is in use.
  return found.length === 1 ? found : []
}

/** Lists the environments in the working folder and in the project's folders above it, the likeliest first. */
export function listProjectEnvironments(laptop: Laptop): readonly string[] {
  const top = findProjectRoot(laptop)
  const folders = listCandidateRoots(laptop).filter((folder) => pathBelow(top, folder) !== undefined)
  const paths = folders.flatMap((folder) => [...USUAL_NAMES.map((name) => join(folder, name)), ...pathsIn(folder)])
  // One that came with a clone, or from Windows, has no Python that runs here.
  const isUsable = (path: string) => ['bin/python', 'conda-meta'].some((name) => existsSync(join(path, name)))
  return [...new Set(paths)].filter((path) => isEnvironment(path) && isUsable(path) && !isCondaBase(path))
}

/** Finds a program as the user's shell would, except in the working folder. */
export function findOnPath({ variables }: Laptop, name: string): string | undefined {
  const folders = (variables.PATH ?? '').split(':').filter((folder) => isAbsolute(folder))
  return folders.map((folder) => join(folder, name)).find(existsSync)
}

function listCondaEnvironments({ home, variables }: Laptop): readonly string[] {
  const { CONDA_PREFIX, CONDA_EXE, MAMBA_ROOT_PREFIX, CONDA_ENVS_PATH = '' } = variables
  const roots = [
    MAMBA_ROOT_PREFIX,
    CONDA_EXE && dirname(dirname(CONDA_EXE)),
    ...CONDA_HOMES.map((name) => join(home, name)),
  ]
  const folders = [...CONDA_ENVS_PATH.split(':'), ...roots.map((root) => (root ? join(root, 'envs') : ''))]
  const listed = readRecord('/', join(home, '.conda/environments.txt')).split('\n')
  return [CONDA_PREFIX ?? '', ...folders.flatMap(pathsIn), ...listed].filter(
    (path) => isAbsolute(path) && isEnvironment(path),
  )
}

function expand({ home, workingFolder }: Laptop, text: string): string {
  return resolve(
    followLinks(workingFolder),
    text.replace(/^(~|\$HOME|\$\{HOME\})(?=\/)/, () => home),
  )
}

function prefixOf(laptop: Laptop, program: string): string | undefined {
  return basename(dirname(program)) === 'bin' ? expand(laptop, dirname(dirname(program))) : undefined
}

/** Whether the command needs an environment, and not only a Python on the PATH. */
export function namesEnvironment({ scan }: Project): boolean {
  const pattern = /\b(uv|poetry|pipenv|pdm|conda|mamba) +(run|activate)\b|(?<!\/usr)\/bin\/(activate|python)/
  return scan.commands.some((text) => pattern.test(text))
}

/** How a job's command and scripts find its environment under the paths that it has on this computer. */
export interface Redirections {
  readonly argv: readonly string[]
  /** The paths, relative to the project, at which the job gets a view of it. */
  readonly aliases: readonly string[]
  /** The new text of the scripts that name it or conda by an absolute path. */
  readonly rewrittenScripts: ReadonlyMap<string, string>
}

/** Without a `prefix`, the software comes from a file or the system's Python, and stands for any environment. */
export function redirectEnvironment(
  project: Project,
  laptop: Laptop,
  { prefix, isInstalled = false }: Choice,
): Redirections {
  const { folder, argv, scan } = project
  const isMeant = (path: string) =>
    isEnvironment(path) && (prefix === undefined || followLinks(path) === prefix || isCondaBase(path))
  const mentioned = scan.commands.flatMap((text) => text.match(PREFIX_IN_TEXT) ?? [])
  const isFixed = (text: string) => /^[/~$]/.test(text)
  const nearby = [
    ...listProjectEnvironments(laptop),
    ...mentioned.filter((text) => !isFixed(text)).map((text) => expand(laptop, text)),
  ]
  const aliases = [...new Set(nearby.filter((path) => isMeant(path) && pathBelow(path, folder) === undefined))]

  const rewriteCommands = (text: string) =>
    text.replaceAll(PREFIX_IN_TEXT, (path) => (isFixed(path) && isMeant(expand(laptop, path)) ? IN_JOB : path))
  const isProgram = (token: string) => isAbsolute(token) && isMeant(prefixOf(laptop, token) ?? '/')
  const isDefaultPython = (program: string) =>
    isInstalled &&
    prefix === undefined &&
    isAbsolute(program) &&
    followLinks(program) === followLinks(findOnPath(laptop, 'python3') ?? '/')
  const rewritten = scan.scripts.flatMap(({ path, text, isShell }) => {
    const portable = text.replace(/^#! *(\S+)( ?)/, (line, program: string, space: string) =>
      isProgram(program) || isDefaultPython(program)
        ? `#!/usr/bin/env ${space && '-S '}${basename(program)}${space}`
        : line,
    )
    const result = isShell ? rewriteCommands(portable) : portable
    return result === text ? [] : [[path, result] as const]
  })
  return {
    argv: argv.map((token, at) => {
      if (/^-[a-z]*c$/.test(argv[at - 1] ?? '') && argv[0]?.endsWith('sh')) return rewriteCommands(token)
      return isProgram(token) ? basename(token) : token
    }),
    aliases: aliases.map((path) => relative(folder, path)),
    rewrittenScripts: new Map(rewritten),
  }
}
