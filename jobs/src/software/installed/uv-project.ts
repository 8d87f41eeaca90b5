import { existsSync, statSync } from 'node:fs'
import { join, posix, resolve } from 'node:path'
import { followLinks, pathBelow } from '@muster/runtime/workstation/inspect-file.ts'
import { isEnvironment } from '../../laptop/project-files.ts'
import { choosePythons, findChanged, listUvOptions } from '../python-project.ts'
import {
  emptyRecipe,
  listOf,
  type Project,
  parseTable,
  readOptional,
  readText,
  stringsOf,
  type Table,
  tableAt,
} from '../recipe.ts'
import { packageName } from '../requirements.ts'
import { type InstalledEnvironment, type PythonPackage, readEnvironment } from './environment.ts'
import type { FoundEnvironment } from './find-environment.ts'

/*
 * `uv run` gives the project's .venv the locked versions of what the project needs, and leaves all other packages there.
 * @see https://docs.astral.sh/uv/concepts/projects/sync/#retaining-extraneous-packages
 */

/** The .venv that `uv run` would use. */
export interface UvEnvironment {
  readonly found: FoundEnvironment
  /** Whether uv would change nothing in it. */
  readonly isSynced: boolean
  /** It, with only the packages that the project does not need. */
  readonly added: InstalledEnvironment
}

/** With these options, uv keeps nothing of that .venv. */
const DISCARDS = /^--(exact|isolated|project|directory|script)(=|$)/
/** With these, it may want other packages than the lock's usual ones. */
const RESOLVES = /^(-[UP]|--(upgrade|reinstall|(all-)?package|no-editable|no-sources|resolution))/

/** Reads the .venv beside a pyproject.toml or uv.lock. Undefined if there is none, or uv would replace it. */
export function readUvEnvironment(project: Project, path: string): UvEnvironment | undefined {
  const root = posix.dirname(path)
  const prefix = followLinks(join(project.folder, root, '.venv'))
  const options = listUvOptions(project)
  const isUsable = isEnvironment(prefix) && existsSync(join(prefix, 'bin/python'))
  if (!isUsable || options.some((option) => DISCARDS.test(option))) return undefined
  const [manifestPath, lockPath] = [posix.join(root, 'pyproject.toml'), posix.join(root, 'uv.lock')]
  const manifest = parseTable('TOML', readText(project, manifestPath), manifestPath)
  const { name, dependencies, 'requires-python': range } = tableAt(manifest, 'project')
  const environment = readEnvironment(prefix)
  const recipe = emptyRecipe()
  recipe.settings.root = root
  choosePythons(project, recipe, range)
  if (!`${environment.python}.`.startsWith(`${recipe.settings.pythons[0]}.`)) return undefined

  const lock = parseTable('TOML', readOptional(project, lockPath), lockPath)
  const locked = Map.groupBy(
    listOf(lock['package']).map((one) => tableAt(one)),
    (one) => String(one['name']),
  )
  const installed = new Map(environment.packages.map((one) => [one.name, one]))
  const own = packageName(String(name))
  const needed = listNeeded(locked, installed, [{ name: own }, ...listSelected(manifest, locked.get(own), options)])
  const isCurrent = (one: string) =>
    locked.get(one)?.some((entry) => isAsLocked(join(project.folder, root), entry, installed.get(one)))
  const declared = new Set([...needed, ...stringsOf(dependencies).map(packageName)])
  return {
    found: {
      prefix,
      label: `your ${posix.join(root, '.venv')}`,
      isChosenByFolder: pathBelow(project.folder, prefix) === undefined,
    },
    isSynced:
      !options.some((option) => RESOLVES.test(option)) &&
      findChanged(manifest, [...locked.values()].flat()).length === 0 &&
      needed.values().every(isCurrent),
    added: { ...environment, packages: environment.packages.filter((one) => !declared.has(one.name)) },
  }
}

/** Returns the dependencies in the project's groups and extras that these options select. */
function listSelected(manifest: Table, entries: readonly Table[] | undefined, options: readonly string[]) {
  const defaults = stringsOf(tableAt(manifest, 'tool', 'uv')['default-groups'] ?? 'dev')
  const hasDefaults = !options.some((option) => /^--(no-dev|no-default-groups)$/.test(option))
  const select = (key: string, kind: string, usual: readonly string[]) =>
    Object.entries(tableAt(entries?.[0], key)).flatMap(([name, dependencies]) => {
      const selectors = [`--${kind}=${name}`, `--only-${kind}=${name}`, `--all-${kind}s`]
      const isSelected = usual.includes(name) || usual.includes('all') || selectors.some((one) => options.includes(one))
      return isSelected ? listOf(dependencies) : []
    })
  return [
    ...select('dev-dependencies', 'group', hasDefaults ? defaults : []),
    ...select('optional-dependencies', 'extra', []),
  ]
}

/** Follows the lock's dependencies. One with a marker counts only if it is installed, since only uv can evaluate that. */
function listNeeded(
  locked: ReadonlyMap<string, readonly Table[]>,
  installed: ReadonlyMap<string, PythonPackage>,
  roots: readonly unknown[],
): ReadonlySet<string> {
  // The loop also visits what it adds.
  const dependencies = new Set(roots)
  const names = new Set<string>()
  for (const dependency of dependencies) {
    const { name, marker, extra } = tableAt(dependency)
    if (marker !== undefined && !installed.has(String(name))) continue
    names.add(String(name))
    const version = installed.get(String(name))?.version
    const entries = locked.get(String(name)) ?? []
    const entry = entries.find((one) => one['version'] === version) ?? entries[0] ?? {}
    const optional = stringsOf(extra).map((one) => tableAt(entry, 'optional-dependencies')[one])
    for (const next of [entry['dependencies'], ...optional].flatMap(listOf)) dependencies.add(next)
  }
  return names
}

function isAsLocked(root: string, entry: Table, installed: PythonPackage | undefined): boolean {
  const source = tableAt(entry, 'source')
  if ('virtual' in source) return true
  if (installed === undefined || (entry['version'] ?? installed.version) !== installed.version) return false
  if ('git' in source) return String(source['git']).endsWith(`#${tableAt(installed.origin, 'vcs_info')['commit_id']}`)
  if ('registry' in source) return installed.origin['url'] === undefined
  // uv builds a folder's package again after one of these files has changed.
  const timeOf = (path: string) => statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0
  return stringsOf(source['editable'] ?? source['directory'])
    .flatMap((folder) => ['pyproject.toml', 'setup.py', 'setup.cfg'].map((file) => resolve(root, folder, file)))
    .every((file) => timeOf(file) <= timeOf(installed.location))
}
