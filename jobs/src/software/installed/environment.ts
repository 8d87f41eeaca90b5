import { existsSync, statSync } from 'node:fs'
import { basename, dirname, isAbsolute, join, relative } from 'node:path'
import { parseJson } from '@muster/protocol/encoding/json.ts'
import { followLinks, ifAccessible, pathBelow, pathsIn } from '@muster/runtime/workstation/inspect-file.ts'
import { isSiteFolder, readRecord } from '../../laptop/gate.ts'
import { stringsOf, type Table, tableAt } from '../recipe.ts'
import { packageName } from '../requirements.ts'

/*
 * An environment may have been planted by the folder's author. So nothing in it is run, and nothing outside it is read
 * on its behalf.
 */

/** A package that conda has installed. */
export interface CondaPackage {
  readonly name: string
  readonly version: string
  readonly build: string
  readonly subdir: string
  /** Without credentials. */
  readonly url: string
  readonly hash: string
  /** Names. */
  readonly depends: readonly string[]
  /** The path of its file in `conda-meta`, which is written last. */
  readonly record: string
  /** The names of its `.dist-info` and `.egg-info` folders, and of its `.pth` and `.py` files in site-packages. */
  readonly pythonEntries: readonly string[]
}

/** An installed Python distribution. @see https://packaging.python.org/specifications/recording-installed-packages */
export interface PythonPackage {
  /** Normalized. */
  readonly name: string
  readonly version: string
  /** The real path of its `.dist-info` or `.egg-info`. */
  readonly location: string
  readonly installer: string
  /** Names, without those of extras. */
  readonly requires: readonly string[]
  /** The names that each of its extras requires. */
  readonly extras: readonly (readonly [extra: string, name: string])[]
  /** Those of its wheel, sorted. */
  readonly tags: readonly string[]
  /** The SHA-256 of each file as it was installed, by its path relative to site-packages. Empty if unknown. */
  readonly files: ReadonlyMap<string, string>
  readonly modules: readonly string[]
  /** Its `direct_url.json`. Empty if it came from an index. */
  readonly origin: Table
}

/** What is installed in a virtual or conda environment, or in the system's Python. */
export interface InstalledEnvironment {
  /** A real path. */
  readonly prefix: string
  readonly python: string | undefined
  /** Real paths, in the order in which Python searches them. */
  readonly sites: readonly string[]
  readonly conda: readonly CondaPackage[]
  /** Includes those that belong to conda packages. */
  readonly packages: readonly PythonPackage[]
}

/** Returns a value of pyvenv.cfg. */
export function readVenvSetting(prefix: string, name: string): string | undefined {
  return new RegExp(`^${name} *= *(.*)`, 'm').exec(readRecord(prefix, join(prefix, 'pyvenv.cfg')))?.[1]?.trim()
}

/** Reads an environment. @param known - for a Python that is no virtual or conda environment */
export function readEnvironment(
  prefix: string,
  known?: Pick<InstalledEnvironment, 'python' | 'sites'>,
): InstalledEnvironment {
  const conda = pathsIn(join(prefix, 'conda-meta')).flatMap((path) =>
    path.endsWith('.json') ? readCondaPackage(prefix, path) : [],
  )
  const named = conda.find(({ name }) => name === 'python')?.version ?? readVenvSetting(prefix, 'version(?:_info)?')
  const python = known?.python ?? /^\d+\.\d+(\.\d+)?/.exec(named ?? '')?.[0]
  const own = ['lib', 'lib64']
    .map((lib) => followLinks(join(prefix, lib, `python${python?.split('.', 2).join('.')}`, 'site-packages')))
    .filter((site) => pathBelow(prefix, site) !== undefined)
  const sites = [...new Set(known?.sites.map((site) => followLinks(site)) ?? own)].filter(
    (site) => isSiteFolder(site) && existsSync(site),
  )
  // Of two records in one folder, the older is a leftover.
  const newestFirst = (site: string) => {
    const timeOf = (path: string) => ifAccessible(() => statSync(path).ctimeMs) ?? 0
    const records = pathsIn(site).filter((path) => /^[^~].*\.(dist|egg)-info$/.test(basename(path)))
    return records.map((path) => ({ path, time: timeOf(path) })).toSorted((left, right) => right.time - left.time)
  }
  const found = sites.flatMap(newestFirst).flatMap(({ path }) => readPythonPackage(path))
  const packages = [...new Map(found.toReversed().map((one) => [one.name, one])).values()]
  return {
    prefix,
    python,
    sites,
    conda,
    packages: packages.toSorted((left, right) => (left.name < right.name ? -1 : 1)),
  }
}

function readCondaPackage(prefix: string, path: string): readonly CondaPackage[] {
  const record = tableAt(parseJson(readRecord(prefix, path)))
  const text = (key: string) => stringsOf(record[key])[0] ?? ''
  if (!/^[\w.-]+$/.test(text('name'))) return []
  const entries = stringsOf(record['files']).flatMap(
    (file) => /site-packages\/([^/]+(-info|\.pth|\.py))(\/|$)/.exec(file)?.[1] ?? [],
  )
  return [
    {
      name: text('name'),
      version: text('version'),
      build: text('build'),
      subdir: text('subdir'),
      url: text('url'),
      hash: text('sha256') || text('md5'),
      depends: stringsOf(record['depends']).map((spec) => spec.replace(/[ =<>!~[].*/, '')),
      record: path,
      pythonEntries: [...new Set(entries)],
    },
  ]
}

function readPythonPackage(location: string): readonly PythonPackage[] {
  const read = (name: string) => readRecord(dirname(location), join(location, name)).replaceAll('\r', '')
  const [headers = ''] = (read('METADATA') || read('PKG-INFO') || read('')).split('\n\n', 1)
  const valuesOf = (key: string, text = headers) => text.match(new RegExp(`(?<=^${key}: ).*`, 'gm')) ?? []
  const [name, version] = [packageName(valuesOf('Name')[0] ?? ''), valuesOf('Version')[0]?.trim() ?? '']
  if (!/^\w/.test(name) || !/^[\w.!+-]+$/.test(version)) return []
  const rows = Array.from(read('RECORD').matchAll(/^"?(.+?)"?,(?:sha256=)?([^,\n]*),\d*$/gm))
  const files = new Map(
    rows.flatMap(([, path = '', hash = '']) =>
      path.endsWith('.pyc') ? [] : [[relativeToSite(dirname(location), path), hash] as const],
    ),
  )
  const tops = Array.from(files.keys(), (path) => /^(\w+)(\/|\.py$|\.[^/]*so$)/.exec(path)?.[1] ?? []).flat()
  const requirements = [...valuesOf('Requires-Dist'), ...(read('requires.txt').split(/^\[/m)[0]?.split('\n') ?? [])]
  return [
    {
      name,
      version,
      location,
      installer: read('INSTALLER').trim(),
      requires: requirements.filter((line) => !/\bextra\s*==/.test(line)).map(packageName),
      extras: requirements.flatMap((line) =>
        Array.from(
          line.matchAll(/\bextra\s*==\s*["']([\w.-]+)/g),
          ([, extra = '']) => [packageName(extra), packageName(line)] as const,
        ),
      ),
      tags: valuesOf('Tag', read('WHEEL')).toSorted(),
      files,
      modules: [
        ...new Set(tops.length > 0 ? tops : (read('top_level.txt').match(/^\w+$/gm) ?? [name.replaceAll('-', '_')])),
      ],
      origin: tableAt(parseJson(read('direct_url.json'))),
    },
  ]
}

/**
 * A RECORD may have absolute paths, as Poetry's has, or ones that leave site-packages and return, as through lib64.
 * They may be spelled with a link, or date from before the environment was moved.
 */
function relativeToSite(site: string, path: string): string {
  if (!isAbsolute(path) && !path.startsWith('../')) return path
  const inner = /\/lib(?:64)?\/[^/]+\/(?:site|dist)-packages\/(.+)/.exec(path)?.[1]
  return inner ?? (isAbsolute(path) ? relative(site, join(followLinks(dirname(path)), basename(path))) : path)
}

/** Returns the conda package that has installed a Python package, unless pip has replaced it since. */
export function findCondaOwner(
  { conda, prefix }: InstalledEnvironment,
  { location, origin }: PythonPackage,
): CondaPackage | undefined {
  if (pathBelow(prefix, location) === undefined || tableAt(origin, 'dir_info')['editable'] === true) return undefined
  return conda.find(({ pythonEntries }) => pythonEntries.includes(basename(location)))
}
