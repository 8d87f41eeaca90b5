import { existsSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { followLinks, pathsIn } from '@muster/runtime/workstation/inspect-file.ts'
import { badFile, type Laptop, listStandIns, type ProjectOnLaptop, type Recipe } from '../recipe.ts'
import { addLibraryPath, addStoredVariables } from './activation.ts'
import { addCondaPackages } from './conda-packages.ts'
import {
  findCondaOwner,
  type InstalledEnvironment,
  type PythonPackage,
  readEnvironment,
  readVenvSetting,
} from './environment.ts'
import type { FoundEnvironment } from './find-environment.ts'
import { selectImported } from './imports.ts'
import { addLooseModules, addPathFiles, addPythonPackages } from './python-packages.ts'
import { addRPackagesBesideConda } from './r-library.ts'

/** A job, as far as reproducing the user's packages depends on it. */
export interface Reproduction extends ProjectOnLaptop {
  readonly hasGpus: boolean
  readonly isNotebook: boolean
}

/** Makes the recipe install all that an environment has. @throws {CliError} bad-file */
export function reproduceEnvironment(
  job: Reproduction,
  recipe: Recipe,
  { prefix, label, isChosenByFolder }: FoundEnvironment,
  environment: InstalledEnvironment,
  listed: readonly string[],
): void {
  const isConda = existsSync(join(prefix, 'conda-meta'))
  if (environment.sites.length === 0 && (!isConda || environment.python !== undefined))
    throw badFile(
      printable(`${prefix} is not an environment of the standard Python`),
      'Name a file with --software FILE',
    )
  if (isChosenByFolder) recipe.readOutside.push({ real: prefix, reason: 'the project uses this environment' })
  if (isConda) recipe.settings.condaName = basename(prefix)
  addEnvironment(job, recipe, withInherited(job, environment, listed), `Using ${label}`)
  addLooseModules(job, recipe, environment)
  addPathFiles(job, recipe, environment)
  addRPackagesBesideConda(job, recipe, environment)
  if (isConda) addLibraryPath(job, recipe, prefix)
  addStoredVariables(job, recipe, prefix)
}

/** Makes the recipe install what the project imports or lists from conda's base or the system's Python. @returns its label */
export function reproduceImports(
  job: Reproduction,
  recipe: Recipe,
  whole: InstalledEnvironment,
  listed: readonly string[] = [],
): string | undefined {
  if (whole.python === undefined) return undefined
  // pyenv hides a virtual environment behind its shims.
  const imported = existsSync(join(whole.prefix, 'pyvenv.cfg')) ? whole : selectImported(job, whole, listed)
  if (imported.packages.every(({ name }) => name === 'pip')) {
    // The worker's own Python needs no download. The job says so if that is another version.
    recipe.settings.versions = { python: whole.python }
    return undefined
  }
  const label = `your Python in ${whole.prefix}`
  addEnvironment(
    job,
    recipe,
    imported,
    `Using what this project ${listed.length > 0 ? 'lists or ' : ''}imports from ${label}`,
  )
  return label
}

/** Adds what the project imports or lists from outside the environment: from the system's Python, or from `pip install --user`. */
export function withInherited(
  job: Reproduction,
  environment: InstalledEnvironment,
  listed: readonly string[],
): InstalledEnvironment {
  const { prefix, python, packages, conda } = environment
  const isOpen = readVenvSetting(prefix, 'include-system-site-packages') === 'true'
  if (!isOpen && conda.length === 0) return environment
  const library = `lib/python${python?.split('.', 2).join('.')}`
  const base = followLinks(dirname(readVenvSetting(prefix, 'home') ?? prefix))
  const system = [`local/${library}/dist-packages`, `${library}/site-packages`, 'lib/python3/dist-packages'].map(
    (path) => join(base, path),
  )
  const user = job.laptop.variables.PYTHONNOUSERSITE ? [] : [join(job.laptop.home, '.local', library, 'site-packages')]
  const sites = [...user, ...(isOpen ? system : [])].filter((site) => pathsIn(site).length > 0)
  if (sites.length === 0) return environment
  const inherited = selectImported(job, readEnvironment(base, { python, sites }), [
    ...listed,
    ...packages.flatMap(({ requires }) => requires),
  ]).packages
  // The user's own folder comes before a conda environment's, but after a virtual environment's.
  const ordered = isOpen ? [...inherited.map(asFromIndex), ...packages] : [...packages, ...inherited]
  return { ...environment, packages: [...new Map(ordered.map((one) => [one.name, one])).values()] }
}

/** Conda records the folder in which a package was built as its origin. */
function asFromIndex(one: PythonPackage): PythonPackage {
  return one.installer === 'conda' ? { ...one, origin: {} } : one
}

function addEnvironment(job: Reproduction, recipe: Recipe, environment: InstalledEnvironment, heading: string): void {
  const { settings } = recipe
  const { python, conda, packages } = environment
  const count = conda.length + packages.filter((one) => findCondaOwner(environment, one) === undefined).length
  recipe.summary.push(
    `${heading}: ${python === undefined ? '' : `Python ${python}, `}${formatCount(count, 'package')}.`,
  )
  settings.platform = conda.find(({ subdir }) => subdir.includes('-'))?.subdir ?? platformOf(job.laptop, environment)
  settings.commands = listStandIns(job, conda.length > 0)
  settings.loosening = 'patch'
  if (conda.length > 0) addCondaPackages(recipe, environment, job.hasGpus)
  else if (python !== undefined) {
    settings.pythons = [python]
    settings.versions = { python }
  }
  addPythonPackages(job, recipe, environment)
}

/** Returns conda's name for the platform. */
function platformOf({ platform }: Laptop, { packages }: InstalledEnvironment): string {
  if (
    platform === 'macos' ||
    packages.some(({ tags }) => tags.length > 0 && tags.every((tag) => tag.includes('macosx')))
  )
    return 'osx'
  return process.arch === 'arm64' ? 'linux-aarch64' : 'linux-64'
}
