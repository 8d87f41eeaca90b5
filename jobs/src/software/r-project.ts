import { parseJson } from '@muster/protocol/encoding/json.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { badFile, type Recipe, stringsOf, tableAt } from './recipe.ts'

/** The packages that are a part of R. @see `tools::standard_package_names()$base` */
export const BASE =
  'R base compiler datasets graphics grDevices grid methods parallel splines stats stats4 tcltk tools utils'.split(' ')

/** Without this, the project's .Rprofile would download renv, and hide the installed packages. */
export const WITHOUT_RENV =
  'export RENV_CONFIG_AUTOLOADER_ENABLED=FALSE RENV_AUTOLOADER_ENABLED=FALSE RENV_ACTIVATE_PROJECT=FALSE\n'

/** Reads an renv.lock. Conda builds each version only for some releases of R, so the job lists those that differ. */
export function readRenvLock(recipe: Recipe, path: string, text: string): void {
  const lock = tableAt(parseJson(text))
  const [release] = stringsOf(tableAt(lock, 'R')['Version'])
  if (release === undefined) throw badFile(`${path} names no version of R`)
  const packages = Object.entries(tableAt(lock, 'Packages')).filter(([name]) => name !== 'renv' && !BASE.includes(name))
  const sourceOf = (record: unknown) => String(tableAt(record)['Source'])
  recipe.ownRPackages.push(
    ...packages
      .filter(([, record]) => !/^(Repository|CRAN|Bioconductor)$/.test(sourceOf(record)))
      .map(([name]) => name),
  )
  const versions = packages.map(([name, record]) => {
    const isBioconductor = sourceOf(record) === 'Bioconductor' || /^bioc/i.test(String(tableAt(record)['Repository']))
    return [
      `${isBioconductor ? 'bioconductor' : 'r'}-${name.toLowerCase()}`,
      String(tableAt(record)['Version']).replaceAll('-', '_'),
    ] as const
  })
  addPackages(recipe, new Map([['r-base', release], ...versions]))
  recipe.settings.versions = Object.fromEntries([['r-base', release], ...versions])
}

/** Reads the dependencies in a DESCRIPTION. */
export function readDescription(recipe: Recipe, text: string): void {
  const listOf = (fields: string) => listFields(text, fields)
  const names = listOf('Depends|Imports|LinkingTo').filter((name) => !BASE.includes(name))
  const remotes = listOf('Remotes').flatMap((remote) => remote.split(/[/@=#]/))
  recipe.ownRPackages.push(...names.filter((name) => remotes.includes(name)))
  addPackages(recipe, new Map([['r-base', ''], ...names.map((name) => [`r-${name.toLowerCase()}`, ''] as const)]))
}

/** Returns the names in these fields of a DESCRIPTION. @param fields - a pattern */
export function listFields(text: string, fields: string): readonly string[] {
  return Array.from(text.matchAll(new RegExp(`^(?:${fields}):(.*(?:\\n[ \\t].*)*)`, 'gm')), ([, list = '']) =>
    list.split(','),
  )
    .flat()
    .flatMap((entry) => /[^\s(]+/.exec(entry)?.[0] ?? [])
}

/** Only her installed copy can stand for such a package: a public one of its name may be other code. @throws {CliError} bad-file */
export function refuseOwnSources({ ownRPackages: names }: Recipe, path: string): void {
  if (names.length === 0) return
  throw badFile(
    printable(`${path} takes these from elsewhere than CRAN or Bioconductor: ${names.join(', ')}`),
    'Install all of its packages on this computer, and run without --software, so that the job gets your copies',
  )
}

/**
 * Makes the recipe install R's packages from conda: all of these versions, or else conda's own set for that release of R.
 * Nobody has tested a mixture, and conda's metadata does not rule out one that fails to load.
 *
 * @param versions - by conda's names; empty for any
 */
export function addPackages({ settings, files }: Recipe, versions: ReadonlyMap<string, string>): void {
  const names = [...versions.keys()]
  settings.channels = ['conda-forge', ...(names.some((name) => name.startsWith('bioconductor-')) ? ['bioconda'] : [])]
  const python = settings.pythons.length > 0 ? ['python=@PYTHON@', 'pip'] : []
  const exact = Array.from(versions, ([name, version]) => (version ? `${name}=${version}` : name))
  // Conda knows nothing of what her own copies, or the packages that it lacks, depend on. So every name stays.
  const free = exact.map((spec) => /^r-base=\d+\.\d+/.exec(spec)?.[0] ?? spec.replace(/=.*/, ''))
  const message = 'one consistent set from conda-forge, which has no working set of your versions'
  settings.condaAttempts = [
    { message: '', specs: [...exact, ...python] },
    ...(free.join() === exact.join() ? [] : [{ message, specs: [...free, ...python] }]),
  ]
  settings.loosening = 'any'
  settings.essential = names
  files.set('variables.sh', WITHOUT_RENV)
}
