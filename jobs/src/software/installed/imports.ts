import { spawnSync } from 'node:child_process'
import { basename, isAbsolute, join } from 'node:path'
import { parseJson } from '@muster/protocol/encoding/json.ts'
import { followLinks, pathBelow } from '@muster/runtime/workstation/inspect-file.ts'
import { isRedirected } from '../../laptop/consent.ts'
import { readAdmittedStart, readPythonName, readRecord } from '../../laptop/gate.ts'
import { listImports } from '../../laptop/scripts.ts'
import { type Laptop, type Project, stringsOf } from '../recipe.ts'
import { findCondaOwner, type InstalledEnvironment, readEnvironment } from './environment.ts'
import { findOnPath } from './find-environment.ts'

const DESCRIBE_PYTHON =
  'import json, sys; print(json.dumps([sys.prefix, "%d.%d.%d" % sys.version_info[:3]] + sys.path))'
const TIMEOUT_MS = 20_000
const MAX_PROGRAMS = 200
const MAX_SCANNED_FILES = 2000
/** Packages that others import only when a certain function is called. */
const IMPLIED: readonly (readonly [use: RegExp, modules: readonly string[]])[] = [
  [/\.(read|to)_excel\(/, ['openpyxl', 'xlrd']],
  [/\.(read|to)_(parquet|feather)\(/, ['pyarrow']],
  [/\.(read|to)_hdf\(/, ['tables']],
  [/\.to_markdown\(/, ['tabulate']],
  [/\.to_latex\(/, ['jinja2']],
  [/\.(open_(mf)?dataset|to_netcdf)\(/, ['netCDF4', 'h5netcdf']],
  [/\.(plot|hist)[.(]/, ['matplotlib']],
  [/"kernelspec"/, ['ipykernel']],
]

/** Whether a word of a command names a Python by its absolute path. */
export const isPythonPath = (token: string) => /^\/.*\/python[\d.]*$/.test(token)

/** Returns the name of the Python that the command starts, by itself or through a program such as `snakemake`. */
export function findPythonName({ scan }: Project, laptop: Laptop): string | undefined {
  const named = /(?<![\w.-])python(3[\d.]*)?(?![\w-])/.exec(scan.commands.join('\n'))?.[0]
  const programs = scan.programs.values().take(MAX_PROGRAMS)
  return named ?? programs.map((name) => readPythonName(findOnPath(laptop, basename(name)) ?? '')).find(Boolean)
}

/** Reads the Python that the command would start outside any environment. Undefined if it starts none. */
export function readDefaultPython(
  project: Project,
  laptop: Laptop,
  isNotebook: boolean,
): InstalledEnvironment | undefined {
  const [program = ''] = project.argv
  const name = findPythonName(project, laptop) ?? (isNotebook ? 'python3' : undefined)
  const python = isPythonPath(program) ? program : name && (findOnPath(laptop, name) ?? findOnPath(laptop, 'python3'))
  if (!python || !isOutsideProject(project, python)) return undefined
  // It starts outside the project, so pyenv does not see this file by itself. A path in it would choose a program.
  const version =
    laptop.variables.PYENV_VERSION ?? /^\w[\w.-]*$/m.exec(readRecord('/', join(project.folder, '.python-version')))?.[0]
  const env = { ...laptop.childEnv, ...(version && { PYENV_VERSION: version }) }
  const { stdout } = spawnSync(python, ['-c', DESCRIBE_PYTHON], {
    cwd: '/',
    env,
    timeout: TIMEOUT_MS,
    encoding: 'utf8',
  })
  const [prefix, release, ...paths] = stringsOf(parseJson(stdout ?? ''))
  const sites = paths.filter((path) => isAbsolute(path) && path.endsWith('-packages'))
  return prefix === undefined ? undefined : readEnvironment(followLinks(prefix), { python: release, sites })
}

/** Whether a program may be run on this computer: the project has neither supplied it, nor chosen it with a link. */
export function isOutsideProject({ folder }: Project, program: string): boolean {
  return !isRedirected(folder, program) && pathBelow(folder, followLinks(program)) === undefined
}

/** Keeps the packages that the project imports or runs, and those that they need. @param also - more names to keep */
export function selectImported(
  project: Project,
  environment: InstalledEnvironment,
  also: readonly string[] = [],
): InstalledEnvironment {
  const modules = listImportedModules(project)
  const { tokens } = project.scan
  const isUsed = environment.packages.filter(
    (one) =>
      one.modules.some((name) => modules.has(name)) ||
      modules.has(one.name.replaceAll('-', '_')) ||
      one.files.keys().some((path) => path.startsWith('..') && path.includes('/bin/') && tokens.has(basename(path))),
  )
  const packages = withDependencies(
    environment.packages,
    [...also, ...isUsed.map(({ name }) => name)],
    (one) => one.requires,
  )
  const owners = packages.flatMap((one) => findCondaOwner(environment, one)?.name ?? [])
  return {
    ...environment,
    packages,
    conda: withDependencies(environment.conda, ['python', 'pip', ...also, ...owners], (one) => one.depends),
  }
}

/** Returns the named packages and all that they need, with each after its dependencies. */
export function withDependencies<T extends { readonly name: string }>(
  all: readonly T[],
  names: readonly string[],
  dependenciesOf: (one: T) => readonly string[],
): readonly T[] {
  const unvisited = new Map(all.map((one) => [one.name, one]))
  function visit(name: string): readonly T[] {
    const one = unvisited.get(name)
    unvisited.delete(name)
    return one === undefined ? [] : [...dependenciesOf(one).flatMap(visit), one]
  }
  return names.flatMap(visit)
}

function listImportedModules(project: Project): ReadonlySet<string> {
  const { subfolder = '', paths = new Set(), scan } = project
  const sources = [...paths].filter((path) => /\.(py|ipynb|smk)$/.test(path)).slice(0, MAX_SCANNED_FILES)
  const texts = [
    ...scan.commands,
    ...scan.scripts.map(({ text }) => text),
    ...sources.map((path) => readAdmittedStart(project, path)),
  ]
  const names = texts.flatMap((text) => [
    ...listImports(text).map((name) => name.split('.')[0] ?? ''),
    ...IMPLIED.flatMap(([use, modules]) => (use.test(text) ? modules : [])),
  ])
  return new Set(names.filter((name) => !paths.has(join(subfolder, `${name}.py`))))
}
