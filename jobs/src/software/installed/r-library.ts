import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { basename, isAbsolute, join, resolve } from 'node:path'
import { formatCount } from '@muster/protocol/format/count.ts'
import { pathsIn } from '@muster/runtime/workstation/inspect-file.ts'
import { readAdmittedStart, readRecord } from '../../laptop/gate.ts'
import { withoutComments } from '../../laptop/scripts.ts'
import { addPackages, BASE, listFields } from '../r-project.ts'
import { noteRepair, type ProjectOnLaptop, type Recipe } from '../recipe.ts'
import { packageName } from '../requirements.ts'
import { findOnPath } from './find-environment.ts'
import { isOutsideProject, withDependencies } from './imports.ts'

/** An installed package of R. */
export interface RPackage {
  /** Conda's name for it. */
  readonly name: string
  /** R's name for it. */
  readonly title: string
  /** As conda writes it. */
  readonly version: string
  /** R's names. */
  readonly requires: readonly string[]
  /** Whether it is from CRAN or Bioconductor. Otherwise, a public package of its name may be other code. */
  readonly isPublic: boolean
}

/** What the user's R would find. */
export interface RLibrary {
  readonly release: string
  readonly packages: readonly RPackage[]
}

const DESCRIBE_R = 'cat("", format(getRversion()), .libPaths(), sep = "\\n")'
const TIMEOUT_MS = 20_000
const MAX_SCANNED_FILES = 2000

/** Reads the library of the R that the command would start. Undefined if there is none. */
export function readRLibrary(project: ProjectOnLaptop): RLibrary | undefined {
  const { laptop } = project
  const program = findOnPath(laptop, 'Rscript')
  if (program === undefined || !isOutsideProject(project, program)) return undefined
  // In the project, R would run its .Rprofile. And R_LIBS could lead there, so R does not get that variable.
  const options = { cwd: '/', env: laptop.childEnv, timeout: TIMEOUT_MS, encoding: 'utf8' } as const
  const lines = spawnSync(program, ['--default-packages=NULL', '-e', DESCRIBE_R], options).stdout?.split('\n') ?? []
  const release = lines.findLast((line) => /^\d+\.\d+\.\d+$/.test(line))
  if (release === undefined) return undefined
  const { R_LIBS = '', R_LIBS_USER = '' } = laptop.variables
  const named = `${R_LIBS}:${R_LIBS_USER}`.split(':').filter(Boolean)
  const folders = [
    ...listRenvFolders(project, release),
    ...named.map((path) =>
      resolve(
        laptop.workingFolder,
        path.replace(/^~(?=\/)/, () => laptop.home),
      ),
    ),
    ...lines.filter(isAbsolute),
  ]
  const found = folders.flatMap(pathsIn).flatMap(readRPackage)
  return { release, packages: [...new Map(found.toReversed().map((one) => [one.title, one])).values()] }
}

/** The project's .Rprofile puts these first. Newer versions of renv add a folder for the operating system. */
function listRenvFolders({ folder, subfolder = '' }: ProjectOnLaptop, release: string): readonly string[] {
  const library = join(folder, subfolder, 'renv/library')
  if (!existsSync(join(folder, subfolder, '.Rprofile'))) return []
  return [library, ...pathsIn(library)].flatMap((path) => pathsIn(join(path, `R-${release.split('.', 2).join('.')}`)))
}

function readRPackage(folder: string): readonly RPackage[] {
  const text = readRecord('/', join(folder, 'DESCRIPTION'))
  const field = (name: string) => listFields(text, name)[0] ?? ''
  const [title, version] = [field('Package'), field('Version')]
  const isValid = title === basename(folder) && /^[A-Za-z][\w.]*$/.test(title) && /^[\d.-]+$/.test(version)
  if (!isValid || field('Built') === '' || BASE.includes(title)) return []
  const isCran = /^(CRAN|RSPM|P3M|PPM)$/i.test(field('Repository')) || field('Priority') === 'recommended'
  const isBioconductor = !isCran && /^biocViews:/m.test(text)
  return [
    {
      name: `${isBioconductor ? 'bioconductor' : 'r'}-${title.toLowerCase()}`,
      title,
      version: version.replaceAll('-', '_'),
      requires: listFields(text, 'Depends|Imports'),
      isPublic:
        (isCran || isBioconductor) && !/^(github|gitlab|bitbucket|git2r|x?git|local|url)$/.test(field('RemoteType')),
    },
  ]
}

/** Makes the recipe install the packages that the project lists or mentions, in her versions. @returns a label */
export function reproduceRLibrary(
  project: ProjectOnLaptop,
  recipe: Recipe,
  { release, packages }: RLibrary,
  requirements: readonly string[],
): string {
  const { settings } = recipe
  const listed = new Set(requirements.map(packageName))
  const tokens = listTokens(project)
  const used = packages.filter(
    ({ name, title }) => listed.has(packageName(name)) || (tokens.has(title) && title !== 'renv'),
  )
  const byTitle = packages.map((one) => ({ name: one.title, one }))
  const needed = withDependencies(
    byTitle,
    used.map(({ title }) => title),
    ({ one }) => one.requires,
  ).map(({ one }) => one)
  const { available = [], own = [] } = Object.groupBy(needed, ({ isPublic }) => (isPublic ? 'available' : 'own'))
  const versions = new Map([['r-base', release], ...available.map(({ name, version }) => [name, version] as const)])
  recipe.notes.push(
    `Using what this project mentions from your R library: R ${release}, ${formatCount(available.length, 'package')}.`,
  )
  noteRepair(
    recipe,
    'The job lacks these R packages, which are not from CRAN or Bioconductor',
    own.map(({ title }) => title),
  )

  addPackages(recipe, versions)
  const python = settings.pythons.length > 0 ? ['python=@PYTHON@', 'pip'] : []
  const exact = settings.condaAttempts[0]?.specs ?? []
  const direct = exact.filter((spec) => ['r-base', ...used.map(({ name }) => name)].includes(spec.replace(/=.*/, '')))
  // Conda builds each version only for some releases of R, and its solver names only a few conflicts at a time.
  const message = 'Not all of your versions are available. Trying any version of the packages that yours depend on.'
  settings.condaAttempts = [
    { message: '', specs: [...exact, ...python] },
    ...(direct.length < exact.length ? [{ message, specs: [...direct, ...python] }] : []),
  ]
  settings.versions = { ...settings.versions, ...Object.fromEntries(versions) }
  // A mention may be an ordinary word, so conda need not have that package. The job lists what it lacks.
  settings.essential = [...versions.keys()].filter((name) => name === 'r-base' || listed.has(packageName(name)))
  return 'your R library'
}

/** R has many ways to load a package, and all of them have its name. */
function listTokens(project: ProjectOnLaptop): ReadonlySet<string> {
  const { scan, paths = new Set() } = project
  const sources = [...paths].filter((path) => /\.(r|rmd|qmd|rnw|rprofile)$/i.test(path)).slice(0, MAX_SCANNED_FILES)
  const texts = [
    ...scan.commands,
    ...[scan.entry?.text ?? '', ...sources.map((path) => readAdmittedStart(project, path))].map(withoutComments),
  ]
  return new Set(texts.flatMap((text) => text.split(/[^\w.]+/)))
}
