import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { formatFirst } from '@muster/protocol/format/count.ts'
import { pathBelow } from '@muster/runtime/workstation/inspect-file.ts'
import { LOCALHOST } from '../../cluster/local-connection.ts'
import { isEnvironment } from '../../laptop/project-files.ts'
import { useThisComputer } from '../existing.ts'
import { type Choice, emptyRecipe, type Recipe } from '../recipe.ts'
import { type InstalledEnvironment, readEnvironment } from './environment.ts'
import { type FoundEnvironment, findEnvironment } from './find-environment.ts'
import { findPythonName, isPythonPath, readDefaultPython } from './imports.ts'
import { findLacking, isInstaller, type Listed, listNames, type ReadSource, readListed, selectUsed } from './listed.ts'
import { readRLibrary, reproduceRLibrary } from './r-library.ts'
import { type Reproduction, reproduceEnvironment, reproduceImports, withInherited } from './reproduce.ts'

/** The project's file, and what it lists. */
interface ListingFile extends Listed {
  readonly path: string | undefined
}

/** Matches a command that starts R. */
export const R_COMMAND = /(^|[\s/])(Rscript|R)(\s|$)/
const R_FILE = /(^|\/)(renv\.lock|DESCRIPTION)$/
const NO_FILE: ListingFile = { path: undefined, requirements: [], hasUnnamed: false }

const runsR = ({ scan }: Reproduction) => scan.commands.some((text) => R_COMMAND.test(text))

/** Whether the command selects software that is on the cluster. */
export function selectsSiteSoftware({ scan }: Pick<Reproduction, 'scan'>): boolean {
  return scan.commands.some((text) => /\b(module +(load|add)|ml) +\w|\/bin\/activate\b/.test(text))
}

/**
 * Fills in the recipe from the Python and the R that the command would run on this computer.
 *
 * @param synced - the environment that `uv run` would use unchanged
 * @returns undefined if there is none, or if it lacks a package that the file at `path` lists
 */
export function chooseInstalled(
  job: Reproduction,
  recipe: Recipe,
  path: string | undefined,
  read: ReadSource,
  synced?: FoundEnvironment,
): Choice | undefined {
  const found = synced ?? findUsedEnvironment(job)
  if (found === 'elsewhere') return undefined
  const reproduce = (target: Recipe) => reproduceUsed(job, target, found, path, read)
  // A notebook needs an environment to add its kernel to.
  if (job.laptop.gate.host !== LOCALHOST || (job.isNotebook && !found)) return reproduce(recipe)
  const needsFile = !found && path !== undefined && reproduce(emptyRecipe()) === undefined
  return needsFile ? undefined : useThisComputer(job, recipe, found)
}

function reproduceUsed(
  job: Reproduction,
  recipe: Recipe,
  found: FoundEnvironment | undefined,
  path: string | undefined,
  read: ReadSource,
): Choice | undefined {
  const file = path === undefined ? NO_FILE : { path, ...readListed(job, path, read) }
  const isForR = isRFile(path)
  const isOnlyR = runsR(job) && ((isForR && !found) || findPythonName(job, job.laptop) === undefined)
  // A file for Python says nothing about a command for R, and neither does an environment that happens to be active.
  const forR = mayListR(path) ? file : NO_FILE
  if (found !== undefined && existsSync(join(found.prefix, 'bin/R')))
    return chooseEnvironment(job, recipe, found, isOnlyR ? forR : file)
  const own = isOnlyR ? chooseR(job, recipe, forR) : undefined
  if (own !== undefined || (isOnlyR && path !== undefined)) return own

  const forPython = isForR ? NO_FILE : file
  const python = found ? chooseEnvironment(job, recipe, found, forPython) : chooseDefaultPython(job, recipe, forPython)
  return isOnlyR || (python === undefined && path !== undefined) ? python : withOwnR(job, recipe, python)
}

const isRFile = (path = '') => R_FILE.test(path)
const mayListR = (path = '') => isRFile(path) || /\.ya?ml$|pixi\.toml$/.test(path)

/** Adds her R to what was chosen for Python, if the command runs both. */
function withOwnR(job: Reproduction, recipe: Recipe, python: Choice | undefined): Choice | undefined {
  const label = addOwnR(job, recipe)
  return python ?? (label === undefined ? undefined : { source: label, isInstalled: true })
}

/** Returns the environment that the command would use, unless it names a Python outside of any. */
function findUsedEnvironment(job: Reproduction): ReturnType<typeof findEnvironment> {
  const [program = ''] = job.argv
  const namesOther = isPythonPath(program) && existsSync(program) && !isEnvironment(join(program, '../..'))
  return namesOther ? undefined : findEnvironment(job, job.laptop)
}

function chooseEnvironment(job: Reproduction, recipe: Recipe, found: FoundEnvironment, file: ListingFile) {
  const environment = readEnvironment(found.prefix)
  const names = listNames(file, environment)
  const own = [...environment.conda, ...environment.packages]
  const isShort = findLacking(file, own).length > 0
  const all = isShort ? [...own, ...withInherited(job, environment, names).packages] : own
  // Files go stale, and list developers' tools. The environment that she made for this project is what she runs.
  const isProjectsOwn = pathBelow(job.folder, found.prefix) !== undefined && own.some(({ name }) => !isInstaller(name))
  const needed = isProjectsOwn ? { ...file, requirements: selectUsed(job, file.requirements) } : file
  if (environment.python !== undefined && !hasAll(recipe, found.label, needed, all)) return undefined
  reproduceEnvironment(job, recipe, found, environment, names)
  return { source: found.label, prefix: found.prefix, isInstalled: true }
}

function chooseDefaultPython(job: Reproduction, recipe: Recipe, file: ListingFile): Choice | undefined {
  // These tools keep the project's environment elsewhere.
  const isManaged = ['poetry', 'pipenv', 'pdm'].some((name) => job.scan.programs.has(name))
  if (file.path === undefined ? selectsSiteSoftware(job) : isManaged) return undefined
  const whole = readDefaultPython(job, job.laptop, job.isNotebook)
  if (whole === undefined || (file.hasUnnamed && !hasProject(job, whole))) return undefined
  const installed = [...whole.conda, ...whole.packages]
  if (!hasAll(recipe, `your Python in ${whole.prefix}`, file, installed)) return undefined
  const source = reproduceImports(job, recipe, whole, listNames(file, whole))
  return source === undefined ? undefined : { source, isInstalled: true }
}

/** Whether the project itself is installed, and so has what it needs. */
function hasProject({ folder }: Reproduction, { packages }: InstalledEnvironment): boolean {
  return packages.some(({ origin }) => `${origin['url']}/`.startsWith(`${pathToFileURL(folder)}/`))
}

function chooseR(job: Reproduction, recipe: Recipe, file: ListingFile): Choice | undefined {
  if (file.path === undefined ? selectsSiteSoftware(job) : file.hasUnnamed) return undefined
  const library = readRLibrary(job)
  if (library === undefined) return undefined
  if (!hasAll(recipe, 'your R library', file, [{ name: 'r-base' }, ...library.packages])) return undefined
  return { source: reproduceRLibrary(job, recipe, library, file.requirements), isInstalled: true }
}

/** Adds the user's R to a recipe for Python, if the command runs both. @returns its label */
export function addOwnR(job: Reproduction, recipe: Recipe): string | undefined {
  const hasConda = recipe.settings.condaAttempts.length > 0 || recipe.files.has('pixi.toml')
  const library = runsR(job) && !hasConda && !selectsSiteSoftware(job) ? readRLibrary(job) : undefined
  return library && reproduceRLibrary(job, recipe, library, [])
}

function hasAll(recipe: Recipe, label: string, file: ListingFile, installed: readonly { readonly name: string }[]) {
  const lacking = findLacking(file, installed)
  if (lacking.length > 0)
    recipe.summary.push(`Not using ${label}, which lacks ${formatFirst(lacking, 6)} of ${file.path}.`)
  return lacking.length === 0
}
