import { spawnSync } from 'node:child_process'
import { existsSync, statSync } from 'node:fs'
import { basename, dirname, isAbsolute, join, resolve } from 'node:path'
import { formatCount } from '@muster/protocol/format/count.ts'
import { followLinks, pathBelow, pathsIn } from '@muster/runtime/workstation/inspect-file.ts'
import { readRecord } from '../../laptop/gate.ts'
import { addPackages, BASE, listFields } from '../r-project.ts'
import { noteRepair, type PinnedRPackage, type ProjectOnLaptop, type Recipe } from '../recipe.ts'
import { packageName } from '../requirements.ts'
import { listFilesAt } from './eggs.ts'
import type { InstalledEnvironment } from './environment.ts'
import { findOnPath } from './find-environment.ts'
import { isOutsideProject, withDependencies } from './imports.ts'
import { scanRUsage } from './r-usage.ts'
import { sendInstalledFiles } from './send-files.ts'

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
  /** The real path of its folder. */
  readonly location: string
  /** Whether a link leads there, as renv's do into its cache. */
  readonly isLinked: boolean
  /** Whether her copy can run on a worker: it has no compiled code, or that is for Linux. */
  readonly isPortable: boolean
  /** R's names of the packages that compiling it needs. */
  readonly headers: readonly string[]
}

/** What the user's R would find. */
export interface RLibrary {
  readonly release: string
  readonly packages: readonly RPackage[]
}

const DESCRIBE_R = 'cat("", format(getRversion()), .libPaths(), sep = "\\n")'
const TIMEOUT_MS = 20_000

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
  return { release, packages: readRPackages(project, release, lines.filter(isAbsolute)) }
}

/** Reads the packages that R finds first. @param defaults - the libraries that follow the project's and her variables' */
function readRPackages(project: ProjectOnLaptop, release: string, defaults: readonly string[]): readonly RPackage[] {
  const { laptop } = project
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
    ...defaults,
  ]
  const found = folders.flatMap(pathsIn).flatMap(readRPackage)
  return [...new Map(found.toReversed().map((one) => [one.title, one])).values()]
}

/** Lists the libraries in which renv keeps the project's packages for her R. */
export function listRenvLibraries(project: ProjectOnLaptop): readonly string[] {
  const hasRenv = existsSync(join(project.folder, project.subfolder ?? '', 'renv/library'))
  const release = hasRenv ? readRLibrary(project)?.release : undefined
  return release === undefined ? [] : listRenvFolders(project, release)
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
  const location = followLinks(folder)
  const isValid =
    title === basename(folder) &&
    title === basename(location) &&
    /^[A-Za-z][\w.]*$/.test(title) &&
    /^[\d.-]+$/.test(version)
  if (!isValid || field('Built') === '' || BASE.includes(title)) return []
  const isCran = /^(CRAN|RSPM|P3M|PPM)$/i.test(field('Repository')) || field('Priority') === 'recommended'
  const isRemote = /^(github|gitlab|bitbucket|git2r|x?git|local|url)$/.test(field('RemoteType'))
  const isBioconductor = !isCran && !isRemote && /^biocViews:/m.test(text)
  return [
    {
      name: `${isBioconductor ? 'bioconductor' : 'r'}-${title.toLowerCase()}`,
      title,
      version: version.replaceAll('-', '_'),
      requires: listFields(text, 'Depends|Imports'),
      isPublic: isBioconductor || (isCran && !isRemote),
      location,
      isLinked: location !== folder,
      isPortable: !existsSync(join(location, 'libs')) || /^Built:[^;]*;[^;]*-linux/m.test(text),
      headers: listFields(text, 'LinkingTo'),
    },
  ]
}

/** Makes the recipe install the packages that the project lists or the command can load, in her versions. @returns a label */
export function reproduceRLibrary(
  project: ProjectOnLaptop,
  recipe: Recipe,
  { release, packages }: RLibrary,
  requirements: readonly string[],
): string {
  const { settings } = recipe
  const usage = selectUsed(project, packages, requirements)
  const { used, needed } = usage
  const isChosen = ({ location, isPortable }: RPackage) => isPortable && project.laptop.gate.consent.has(location)
  const { available = [], own = [] } = Object.groupBy(needed, (one) =>
    one.isPublic && !isChosen(one) ? 'available' : 'own',
  )
  const versions = new Map([['r-base', release], ...available.map(({ name, version }) => [name, version] as const)])
  recipe.summary.push(
    `Using what this command can load from your R library: R ${release}, ${formatCount(needed.length, 'package')}.`,
  )
  // Such a package, like Rcpp or TMB, has headers because its users compile their own code.
  if (used.some(({ location }) => existsSync(join(location, 'include'))))
    recipe.notes.push("If R compiles code in the job, it uses conda-forge's compilers, and not yours.")
  sendCopies(project, recipe, own)
  settings.rPackages = pin(available, usage)

  addPackages(recipe, versions)
  const named = new Set(['r-base', ...used.map(({ name }) => name)])
  settings.versions = { ...settings.versions, ...Object.fromEntries([...versions].filter(([name]) => named.has(name))) }
  // The worker names each package that conda lacks, with the option that sends her copy.
  settings.essential = ['r-base']
  return 'your R library'
}

/** Adds the packages that the command can load, and that she has installed with R itself into a conda environment. */
export function addRPackagesBesideConda(
  project: ProjectOnLaptop,
  recipe: Recipe,
  { prefix, conda }: InstalledEnvironment,
): void {
  const { settings } = recipe
  const release = conda.find(({ name }) => name === 'r-base')?.version
  if (release === undefined) return
  const library = join(prefix, 'lib/R/library')
  // The environment's R is not run, so this is its default for R_LIBS_USER.
  const personal = pathsIn(join(project.laptop.home, 'R'))
    .filter((path) => /-conda.*-library$/.test(basename(path)) && !project.laptop.variables.R_LIBS_USER)
    .map((path) => join(path, release.split('.', 2).join('.')))
  const timeOf = (path: string) => statSync(path).mtimeMs
  function isFromConda({ title, version, location, isPublic }: RPackage): boolean {
    const owner = conda.find(({ name }) => name.replace(/^(r|bioconductor)-/, ':') === `:${title.toLowerCase()}`)
    if (owner === undefined) return false
    const isUntouched =
      location === join(library, title) && timeOf(join(location, 'DESCRIPTION')) <= timeOf(owner.record)
    return isUntouched || (isPublic && version === owner.version)
  }
  const packages = readRPackages(project, release, [...personal, library])
  if (packages.every(isFromConda)) return
  const usage = selectUsed(project, packages, [])
  const { available = [], own = [] } = Object.groupBy(
    usage.needed.filter((one) => !isFromConda(one)),
    // Her exact builds are installed without the solver, which could add to them. Another platform needs it anyway.
    ({ isPublic, isPortable }) => (isPublic && !isPortable ? 'available' : 'own'),
  )
  sendCopies(project, recipe, own)
  settings.rPackages = pin(available, usage)
  const isReplaced = (spec: string) => available.some(({ name }) => spec.startsWith(`${name}=`))
  const added = available.map(({ name, version }) => `${name}=${version}`)
  settings.condaAttempts = settings.condaAttempts.map(({ message, specs }) => ({
    message,
    specs: [...specs.filter((spec) => !isReplaced(spec)), ...added],
  }))
  settings.versions = { ...settings.versions, ...Object.fromEntries(available.map((one) => [one.name, one.version])) }
  if (added.some((spec) => spec.startsWith('bioconductor-')))
    settings.channels = [...new Set([...settings.channels, 'bioconda'])]
}

/** Returns the packages that are listed or can be loaded, those with all that they need, and the certain ones of these. */
function selectUsed(project: ProjectOnLaptop, packages: readonly RPackage[], requirements: readonly string[]) {
  const listed = new Set(requirements.map(packageName))
  const { loaded, possible } = scanRUsage(project)
  const select = (titles: ReadonlySet<string>) =>
    packages.filter(({ name, title }) => listed.has(packageName(name)) || (titles.has(title) && title !== 'renv'))
  const withNeeded = (roots: readonly RPackage[]) =>
    withDependencies(
      packages.map((one) => ({ name: one.title, one })),
      roots.map(({ title }) => title),
      // She can build in the job what can neither be sent nor installed.
      ({ one }) => (one.isPublic || one.isPortable ? one.requires : [...one.requires, ...one.headers]),
    ).map(({ one }) => one)
  const used = select(possible)
  return { used, needed: withNeeded(used), required: withNeeded(select(loaded)), loaded }
}

function pin(
  packages: readonly RPackage[],
  { required, loaded }: ReturnType<typeof selectUsed>,
): readonly PinnedRPackage[] {
  return packages.map((one) => ({
    name: one.name,
    title: one.title,
    location: one.isPortable ? one.location : '',
    isRequired: required.includes(one),
    isLoaded: loaded.has(one.title),
  }))
}

function sendCopies(project: ProjectOnLaptop, recipe: Recipe, packages: readonly RPackage[]): void {
  const { portable = [], foreign = [] } = Object.groupBy(packages, (one) => (one.isPortable ? 'portable' : 'foreign'))
  for (const { title, location, isLinked } of portable) {
    sendInstalledFiles(recipe, { name: title, location }, listFilesAt(dirname(location), location), {
      mount: `.r-library-${recipe.sentPackages.size}`,
      // The project's author may have made the link, and it may lead to what she has left out of the upload.
      needsConsent: isLinked || pathBelow(project.folder, location) === undefined,
    })
  }
  noteRepair(
    recipe,
    'Sending your installed copy',
    portable.map(({ title }) => title),
  )
  for (const { title } of foreign)
    recipe.notes.push(
      `The job lacks your R package ${title}, which is not compiled for Linux. To use it, put its source into the project, and run this in the job first: R CMD INSTALL FOLDER`,
    )
}
