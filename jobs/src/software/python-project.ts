import { existsSync } from 'node:fs'
import { posix, resolve } from 'node:path'
import { parseJson } from '@muster/protocol/encoding/json.ts'
import { readRecord } from '../laptop/gate.ts'
import {
  badFile,
  includeSource,
  listOf,
  noteRepair,
  type Project,
  parseTable,
  type Recipe,
  readOptional,
  readText,
  runOptions,
  stringsOf,
  type Table,
  tableAt,
} from './recipe.ts'
import { addLocalInputs, addRequirements, packageName } from './requirements.ts'

/** Minor versions of Python 3, in the order in which they are tried. The first has wheels for the most packages. */
const MINORS = [12, 13, 14, 11, 10, 9, 8, 7]
const UV_OPTION_WITH_VALUE = /^(-[pw]|--((no-|only-)?(extra|group)|package|python|with(-\w+)?|env-file|index))$/

/** Returns the options of `uv run` in the command. */
export const listUvOptions = (project: Project) => runOptions(project, 'uv', UV_OPTION_WITH_VALUE)

/** Reads a requirements.txt. */
export function readRequirements(project: Project, recipe: Recipe, path: string, text: string): void {
  addRequirements(project, recipe, text, path)
  // pip refuses such a line, but people write it.
  choosePythons(project, recipe, /^python *([<>=~].*)/im.exec(text)?.[1])
}

/** Returns a script's inline metadata (PEP 723) as TOML. */
export function inlineMetadata(script: string): string | undefined {
  return /^# \/\/\/ script\n((?:#.*\n)*?)# \/\/\/$/m.exec(script.replaceAll('\r', ''))?.[1]?.replaceAll(/^# ?/gm, '')
}

/** Reads a script with inline metadata. */
export function readScript(project: Project, recipe: Recipe, path: string, metadata: string): void {
  const table = parseTable('TOML', metadata, `The inline metadata of ${path}`)
  recipe.inputs.push(metadata)
  recipe.settings.isScript = true
  if (table['tool'] === undefined) {
    addRequirements(project, recipe, stringsOf(table['dependencies']).join('\n'), path)
  } else {
    requireUpload(project, path)
    recipe.settings.arguments = ['-r', path]
    declare(recipe, table, table['dependencies'])
  }
  choosePythons(project, recipe, table['requires-python'])
}

/** Whether a pyproject.toml lists dependencies, and not only the settings of tools. */
export function hasDependencies(manifest: Table): boolean {
  const { dependencies, dynamic } = tableAt(manifest, 'project')
  const poetry = Object.keys(tableAt(manifest, 'tool', 'poetry', 'dependencies'))
  return (
    listOf(dependencies).length > 0 ||
    listOf(dynamic).includes('dependencies') ||
    poetry.some((name) => name !== 'python')
  )
}

/** Reads a pyproject.toml, with the versions of its uv.lock if `isLocked`, or else of a pdm.lock or poetry.lock. */
export function readPyproject(project: Project, recipe: Recipe, path: string, isLocked: boolean): void {
  const manifest = parseTable('TOML', readText(project, path), path)
  const { dependencies, 'requires-python': python } = tableAt(manifest, 'project')
  const poetry = tableAt(manifest, 'tool', 'poetry')
  const { settings } = recipe
  requireUpload(project, path)
  settings.root = posix.dirname(path)
  settings.commands = ['uv', 'poetry', ...(project.scan.programs.has('pdm') ? ['pdm'] : [])]
  addLocalInputs(project, recipe, '')
  declare(recipe, manifest, dependencies)
  choosePythons(project, recipe, python ?? poetryVersion(tableAt(poetry, 'dependencies')['python']))
  const options = listUvOptions(project)
  const other = project.paths?.has(posix.join(settings.root, 'pdm.lock')) ? 'pdm.lock' : 'poetry.lock'
  const lockPath = posix.join(settings.root, isLocked ? 'uv.lock' : other)
  const lock = readOptional(project, lockPath)
  const locked = listOf(parseTable('TOML', lock, lockPath)['package']).map((one) => tableAt(one))
  recipe.inputs.push(lock)
  includeLocalSources(project, recipe, manifest, locked)
  const changed = isLocked ? findChanged(manifest, locked) : []
  noteRepair(recipe, 'Ignoring uv.lock until you run "uv lock", because pyproject.toml has changed', changed)
  if (isLocked && changed.length === 0) {
    requireUpload(project, lockPath)
    const isInWorkspace = Boolean(project.subfolder) && 'workspace' in tableAt(manifest, 'tool', 'uv')
    settings.export = [
      '--frozen',
      // uv would take the member of the workspace that the command starts in.
      ...(isInWorkspace && !options.some((one) => /^--(all-)?package/.test(one)) ? ['--all-packages'] : []),
      ...options.filter((one) => /^--(no-|only-|all-)?(extra|group|dev|package|default-group)s?(=|$)/.test(one)),
    ]
    return
  }
  if (!isLocked)
    addLockedVersions(
      recipe,
      locked.filter((one) => [undefined, 'legacy'].includes(stringsOf(tableAt(one, 'source')['type'])[0])),
    )
  settings.isPackage =
    (tableAt(manifest, 'tool', 'uv')['package'] ?? poetry['package-mode'] ?? 'build-system' in manifest) === true
  if (dependencies !== undefined || poetry['dependencies'] === undefined) {
    const hasDev = 'dev' in tableAt(manifest, 'dependency-groups') && !options.includes('--no-dev')
    settings.arguments = [
      '-r',
      'pyproject.toml',
      ...(hasDev ? ['--group=dev'] : []),
      ...options.filter((one) => /^--(extra=|group=|all-extras)/.test(one)),
    ]
  }
  addRequirements(project, recipe, poetryRequirements(poetry).join('\n'), path)
}

/** Adds the packages that uv takes from folders beside the project. */
function includeLocalSources(project: Project, recipe: Recipe, manifest: Table, locked: readonly Table[]): void {
  const declared = Object.entries(tableAt(manifest, 'tool', 'uv', 'sources'))
  for (const [name, sources] of [...declared, ...locked.map((one) => [String(one['name']), one['source']] as const)]) {
    const paths = listOf(sources).flatMap((one) =>
      ['path', 'editable', 'directory'].flatMap((key) => stringsOf(tableAt(one)[key])),
    )
    for (const path of paths.map((one) => resolve(project.folder, recipe.settings.root, one)).filter(existsSync))
      includeSource(project, recipe, path, packageName(name))
  }
}

/** Reads a Pipfile.lock. */
export function readPipfileLock(project: Project, recipe: Recipe, path: string, text: string): void {
  const lock = tableAt(parseJson(text))
  const entries = Object.entries(tableAt(lock, 'default')).map(([name, value]) => {
    const { index: _, ref, file, ...spec } = tableAt(value)
    return [name, { ...spec, rev: ref, [String(file).includes('://') ? 'url' : 'path']: file ?? spec['path'] }]
  })
  const indexes = listOf(tableAt(lock, '_meta')['sources']).map((one) => `--extra-index-url ${tableAt(one)['url']}`)
  addRequirements(project, recipe, [...indexes, ...tableRequirements(Object.fromEntries(entries))].join('\n'), path)
  recipe.settings.commands = ['uv', 'pipenv']
  choosePythons(
    project,
    recipe,
    stringsOf(tableAt(lock, '_meta', 'requires')['python_version']).map((one) => `==${one}.*`),
  )
}

/** Puts the versions of Python first that were widely supported on a day. Python 3.N appears in October of 2011 + N. */
export function orderPythonsByDate(pythons: readonly string[], date: string): readonly string[] {
  const wasSupported = (version: string) => `${2012 + Number(version.split('.')[1])}-06` < date
  // uv, which applies the date, needs 3.8.
  const usable = pythons.filter((version) => version !== '3.7' && (wasSupported(version) || version === '3.8'))
  return [...new Set([...usable, ...pythons])]
}

function requireUpload({ paths }: Project, path: string): void {
  if (!paths?.has(path))
    throw badFile(`${path} is not among the uploaded files`, 'Run in its folder, without --no-copy')
}

function declare(recipe: Recipe, manifest: Table, dependencies: unknown): void {
  const uv = tableAt(manifest, 'tool', 'uv')
  const withSource = Object.keys(tableAt(uv, 'sources')).map(packageName)
  recipe.declared.push(...stringsOf(dependencies).filter((one) => !withSource.includes(packageName(one))))
  for (const { url, format, default: isDefault } of listOf(uv['index']).map((one) => tableAt(one)))
    if (isDefault !== true) recipe.declared.push(`${format === 'flat' ? '--find-links' : '--extra-index-url'} ${url}`)
}

/** Names the dependencies that were added or changed since uv.lock was written. `uv lock --check` needs its index. */
export function findChanged(manifest: Table, locked: readonly Table[]): readonly string[] {
  const { name, dependencies } = tableAt(manifest, 'project')
  const own = locked.find((one) => one['name'] === packageName(String(name)))
  const known = listOf(tableAt(own, 'metadata')['requires-dist']).map((one) => tableAt(one))
  const bounds = (text: unknown) =>
    String(
      String(text)
        .replaceAll(' ', '')
        .match(/[<>=!~]+[\d.]*\d/g)
        ?.sort(),
    )
  const isKnown = (line: string) =>
    known.some(
      (one) =>
        one['name'] === packageName(line) &&
        (['git', 'url', 'path', 'editable', 'directory', 'virtual'].some((key) => key in one) ||
          bounds(one['specifier']) === bounds(line.split(';')[0])),
    )
  return stringsOf(dependencies)
    .filter((line) => !isKnown(line))
    .map(packageName)
}

/** Constrains the resolution to the versions of a lock file, except where it has several. */
export function addLockedVersions(recipe: Recipe, locked: readonly Table[]): void {
  for (const [name, entries] of Map.groupBy(locked, (one) => one['name'])) {
    const versions = new Set(entries.flatMap((one) => stringsOf(one['version'])))
    if (versions.size === 1) recipe.constraints.push(`${name}==${[...versions][0]}`)
  }
}

function poetryRequirements(poetry: Table): readonly string[] {
  const groups = Object.values(tableAt(poetry, 'group'))
    .map((one) => tableAt(one))
    .filter((one) => one['optional'] !== true)
  const tables = [poetry['dev-dependencies'], ...[poetry, ...groups].map((one) => one['dependencies'])]
  const urls = listOf(poetry['source']).flatMap((one) => stringsOf(tableAt(one)['url']))
  return [...urls.map((url) => `--extra-index-url ${url}`), ...tables.flatMap((one) => tableRequirements(tableAt(one)))]
}

/** Converts the dependencies of Poetry or pixi to lines of a requirements file. */
export function tableRequirements(dependencies: Table): readonly string[] {
  return Object.entries(dependencies).flatMap(([name, value]) =>
    listOf(value)
      .map((one) => (typeof one === 'string' ? { version: one } : tableAt(one)))
      .filter((one) => name !== 'python' && one['optional'] !== true)
      .flatMap((one) => [
        ...stringsOf(one['index']).map((url) => `--extra-index-url ${url}`),
        tableRequirement(name, one),
      ]),
  )
}

function tableRequirement(name: string, { path, git, url, ...spec }: Table): string {
  const extras = listOf(spec['extras']).length === 0 ? '' : `[${stringsOf(spec['extras']).join(',')}]`
  const markers = [
    ...stringsOf(spec['markers']).map((one) => `(${one})`),
    ...stringsOf(spec['platform']).map((one) => `sys_platform == '${one}'`),
    ...[...poetryVersion(spec['python']).matchAll(/([<>=!~]+)([^,]+)/g)].map(
      ([, operator, version]) => `python_version ${operator} '${version}'`,
    ),
  ]
  const condition = markers.length === 0 ? '' : ` ; ${markers.join(' and ')}`
  if (path !== undefined)
    return `${(spec['develop'] ?? spec['editable']) === true ? '-e ' : ''}file:${path}${extras}${condition}`
  if (git === undefined)
    return `${name}${extras}${url === undefined ? poetryVersion(spec['version']) : ` @ ${url}`}${condition}`
  const revision = stringsOf(spec['rev'] ?? spec['tag'] ?? spec['branch']).map((one) => `@${one}`)
  const folder = stringsOf(spec['subdirectory']).map((one) => `#subdirectory=${one}`)
  return `${name}${extras} @ git+${String(git).replace(/^(git@[^:]+):/, 'ssh://$1/')}${revision}${folder}${condition}`
}

/** Converts `^1.2`, `~1.2` and `1.2` to standard specifiers. Of several alternatives, the last is used. */
function poetryVersion(constraint: unknown): string {
  const bounds = (stringsOf(constraint)[0]?.split('|').at(-1) ?? '').matchAll(/([<>=!~^]*)\s*(\d[^\s,]*)/g)
  return Array.from(bounds, ([, operator = '', version = '']) => {
    if (operator !== '^' && operator !== '~') return `${operator.replace(/^=?$/, '==')}${version}`
    const parts = (/^\d+(\.\d+)*/.exec(version)?.[0] ?? '').split('.').map(Number)
    const at = parts.findIndex(
      (part, index) => index === parts.length - 1 || (operator === '^' ? part > 0 : index === 1),
    )
    return `>=${version},<${[...parts.slice(0, at), (parts[at] ?? 0) + 1].join('.')}`
  }).join(',')
}

/** Prefers the Python that the folder uses on this computer. Its patch level is ignored, as conda-forge lacks some. */
export function choosePythons(project: Project, recipe: Recipe, required: unknown): void {
  const range = stringsOf(required)[0] ?? ''
  const read = (name: string) => readRecord('/', resolve(project.folder, recipe.settings.root, name))
  const named = [
    ...listUvOptions(project).filter((one) => /^(-p|--python)=/.test(one)),
    ...['.python-version', 'runtime.txt'].map((name) => /^(c?python-?)?[23]\..*/m.exec(read(name))?.[0]),
    ...['.venv', 'venv'].map((name) => /^version.*/m.exec(read(`${name}/pyvenv.cfg`))?.[0]),
  ].flatMap((text) => /[23]\.\d+/.exec(text ?? '') ?? [])
  const exact = /(?:^|,)\s*==\s*(\d\.\d+\.\d+)\s*$/.exec(range)?.[1] ?? named.find((one) => allows(range, one))
  const candidates = new Set([...usualPythons(range), ...(range.match(/\b3\.\d\d|(?<===)[23]\.\d\b/g) ?? [])])
  recipe.settings.pythons = exact === undefined ? [...candidates].filter((one) => allows(range, one)) : [exact]
  if (recipe.settings.pythons.length === 0)
    throw badFile(`No usual Python matches "${range}"`, 'Name one in .python-version')
}

/** Lists the usual versions of Python in a range, best first. */
export function usualPythons(range: string): readonly string[] {
  return MINORS.map((minor) => `3.${minor}`).filter((one) => allows(range, one))
}

/** Whether the newest release of a minor version is in a range. */
function allows(range: string, minor: string): boolean {
  return [...range.matchAll(/([<>=!~]+)\s*(\d+(?:\.\d+)*)/g)].every(([, operator = '', bound = '']) => {
    const isAbove = `${minor}.999`.localeCompare(bound, 'en', { numeric: true }) > 0
    const isWithin = (prefix: string) => `${minor}.`.startsWith(`${prefix}.`)
    if (operator === '~=') return isAbove && isWithin(bound.replace(/\.\d+$/, ''))
    if (operator.startsWith('=')) return isWithin(bound)
    return operator === '!=' ? !isWithin(bound) : isAbove === operator.startsWith('>')
  })
}
