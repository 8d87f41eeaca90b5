import { createHash } from 'node:crypto'
import { existsSync, lstatSync } from 'node:fs'
import { basename, dirname, isAbsolute, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { followLinks, ifAccessible, pathBelow, pathsIn } from '@muster/runtime/workstation/inspect-file.ts'
import { hashInstalled, readRecord } from '../../laptop/gate.ts'
import {
  badFile,
  includeSource,
  noteRepair,
  type PinnedPackage,
  type ProjectOnLaptop,
  type Recipe,
  stringsOf,
  tableAt,
} from '../recipe.ts'
import { NOT_FOR_LINUX, NOT_IN_AN_INDEX, RENAMED } from '../requirements.ts'
import { formatEggPath, isFromSetupPy, listFilesAt, listUnrecordedFiles } from './eggs.ts'
import { findCondaOwner, type InstalledEnvironment, type PythonPackage } from './environment.ts'
import { sendInstalledFiles } from './send-files.ts'

/** What the packages of one environment are added to. */
interface Target {
  readonly project: ProjectOnLaptop
  readonly recipe: Recipe
  readonly environment: InstalledEnvironment
}

const SAMPLE_SIZE = 12
const hashOf = (text: string) => createHash('sha256').update(text).digest('base64url')
/** Every package has such files, so they identify none. */
const TRIVIAL_HASHES = ['', hashOf(''), hashOf('\n')]

const isPure = ({ tags }: PythonPackage) => tags.length > 0 && tags.every((tag) => tag.endsWith('-none-any'))
const isOutsideSite = (path: string) => path.includes('../') || isAbsolute(path)

/** Adds the packages that pip or uv has installed, and her edits to conda's, so that the job gets the same code. */
export function addPythonPackages(project: ProjectOnLaptop, recipe: Recipe, environment: InstalledEnvironment): void {
  const target = { project, recipe, environment }
  recipe.settings.omitted = environment.packages.filter(isNeedless).map(({ name }) => name)
  const notes = environment.packages
    .filter((one) => !isNeedless(one))
    .map((one) => {
      const owner = findCondaOwner(environment, one)
      if (owner !== undefined) return { name: one.name, note: addEdits(target, one, owner.record) }
      return {
        name: one.name,
        note: isFromSetupPy(environment, one) ? addUnrecorded(target, one) : addPackage(target, one),
      }
    })
  for (const [note, members] of Map.groupBy(notes, ({ note }) => note))
    if (note !== undefined)
      noteRepair(
        recipe,
        note,
        members.map(({ name }) => name),
      )
}

/** @returns what the user should know about it */
function addPackage(target: Target, one: PythonPackage): string | undefined {
  const { project, recipe } = target
  const { name, origin, location } = one
  const [url = ''] = stringsOf(origin['url'])
  const source = url.startsWith('file:') ? ifAccessible(() => fileURLToPath(url)) : undefined
  if (source !== undefined && tableAt(origin, 'dir_info')['editable'] === true) return addEditable(target, one, source)
  if (NOT_FOR_LINUX.test(name) && !recipe.settings.platform.startsWith('linux'))
    return 'Skipping packages for macOS or Windows'

  const canSend = one.files.size > 0 && (isPure(one) || recipe.settings.platform.startsWith('linux'))
  const isPrivate = url !== '' && !url.startsWith('http')
  const isInProject = pathBelow(project.folder, location) !== undefined
  const isChosen = project.laptop.gate.consent.has(location)
  if (isChosen ? canSend : isPure(one) && (isPrivate || (url !== '' && isInProject)))
    return sendCopy(target, one, source)
  if (source !== undefined && existsSync(source)) {
    recipe.settings.projects.push({
      name,
      version: one.version,
      requirement: [`./${includeSource(project, recipe, source, name)}`],
    })
    return 'Building from the current source'
  }
  if (isPrivate && canSend) return sendCopy(target, one, source)
  if (source !== undefined)
    throw badFile(
      printable(`Your ${name} was built for this computer from ${source}, which is gone`),
      'Reinstall or uninstall it',
    )

  return addPinned(target, one, canSend)
}

function addUnrecorded(target: Target, one: PythonPackage): string {
  const paths = listUnrecordedFiles(target.environment, one)
  requirePortable(target.recipe, one.name, paths)
  return sendCopy(target, { ...one, files: new Map(paths.map((path) => [path, ''])) }, undefined)
}

function requirePortable({ settings }: Recipe, name: string, paths: readonly string[]): void {
  if (settings.platform.startsWith('linux') || !paths.some((path) => /\.so$|-macosx-/.test(path))) return
  throw badFile(printable(`setup.py has compiled your ${name} for this computer`), 'Reinstall it with "pip install ."')
}

function addPinned(target: Target, one: PythonPackage, canSend: boolean): string | undefined {
  const { recipe } = target
  // On a Mac, tensorflow is an empty package that requires tensorflow-macos.
  const pinned = pin(one, canSend)
  recipe.settings.packages = [...recipe.settings.packages.filter((other) => other.name !== pinned.name), pinned]
  const note = addEdits(target, one, join(one.location, 'RECORD'))
  return note ?? (RENAMED.has(one.name) ? 'Using the equivalent for Linux' : undefined)
}

/** @param record - a file that the installer has written after the package's own */
function addEdits(target: Target, one: PythonPackage, record: string): string | undefined {
  const edited = listEditedFiles(one, record)
  if (edited.length === 0) return undefined
  sendFiles(target, one, edited, false)
  return 'With your edits to the installed files'
}

/** Each Python brings its own pip. sklearn is an empty package that can no longer be installed. */
function isNeedless({ name, files, location }: PythonPackage): boolean {
  const isRequested = files.has(`${basename(location)}/REQUESTED`)
  return name === 'pip' || name === 'sklearn' || (NOT_IN_AN_INDEX.test(name) && !isRequested)
}

function pin(one: PythonPackage, canSend: boolean): PinnedPackage {
  const { name, version, tags, files, location, origin, installer, modules } = one
  const site = dirname(location)
  const recorded = [...files].flatMap(([path, hash]) => (path.endsWith('.py') && !isOutsideSite(path) ? hash : []))
  // A distribution's packages have no record of their files.
  const present = () => modules.flatMap((module) => [join(site, `${module}.py`), ...pathsIn(join(site, module))])
  const found =
    files.size > 0 ? recorded : present().flatMap((path) => (path.endsWith('.py') ? hashInstalled(site, path) : []))
  const hashes = [...new Set(found)].toSorted()
  // ensurepip installs the distribution's patched wheels.
  const isVerbatim =
    /^(pip|uv|poetry|pdm)/i.test(installer) && files.size > 0 && !['setuptools', 'wheel'].includes(name)
  const { vcs, commit_id: commit } = tableAt(origin, 'vcs_info')
  const [address] = stringsOf(origin['url'])
  const fragments = [
    ...stringsOf(tableAt(origin, 'archive_info')['hash']),
    ...stringsOf(origin['subdirectory']).map((path) => `subdirectory=${path}`),
  ]
  const url =
    address &&
    `${vcs ? `${vcs}+${address}@${commit}` : address}${fragments.length > 0 ? `#${fragments.join('&')}` : ''}`
  return {
    name: RENAMED.get(name) ?? name,
    version,
    tags,
    digest: isVerbatim ? createHash('sha256').update(hashes.join(' ')).digest('hex').slice(0, 20) : '',
    sample: hashes.filter((hash) => !TRIVIAL_HASHES.includes(hash)).slice(0, SAMPLE_SIZE),
    location: canSend ? location : '',
    ...(url && { url }),
  }
}

/** Only a file that is newer than the record can differ from it. */
function listEditedFiles({ location, files }: PythonPackage, record: string): readonly string[] {
  const site = dirname(location)
  const timeOf = (path: string) => ifAccessible(() => lstatSync(path, { throwIfNoEntry: false }))?.mtimeMs ?? 0
  const installedAt = timeOf(record)
  const sources = [...files].filter(
    ([path, hash]) => !/-info\/|\.(so|dylib)\b/.test(path) && hash !== '' && !isOutsideSite(path),
  )
  return sources
    .filter(([path, hash]) => timeOf(`${site}/${path}`) > installedAt && hashInstalled(site, join(site, path)) !== hash)
    .map(([path]) => path)
}

function sendCopy(target: Target, one: PythonPackage, source: string | undefined): string {
  const isFromProject = source !== undefined && pathBelow(target.project.folder, followLinks(source)) !== undefined
  // That file may have a password.
  const paths = [...one.files.keys()].filter((path) => !isOutsideSite(path) && !path.endsWith('/direct_url.json'))
  sendFiles(target, one, paths, isFromProject)
  addCommands(target, listCommands(one))
  return 'Sending your installed copy'
}

function sendFiles(
  { project, recipe }: Target,
  { name, location }: Pick<PythonPackage, 'name' | 'location'>,
  paths: readonly string[],
  isFromProject: boolean,
): void {
  const site = dirname(location)
  const [other = site] = [...recipe.sentPackages].find(([, sent]) => sent.name === '') ?? []
  if (other !== site)
    throw badFile(printable(`Your own packages are in both ${site} and ${other}`), 'Install them into one environment')
  const needsConsent = !isFromProject && pathBelow(project.folder, site) === undefined
  sendInstalledFiles(recipe, { name, location }, paths, { mount: '', needsConsent })
}

/** Unless it needs a compiler, an editable package is not built. It gets her installation, with the job's paths. */
function addEditable(target: Target, one: PythonPackage, source: string): string {
  const { project, recipe } = target
  const { name, version, location, files } = one
  if (!existsSync(source)) return 'Skipping editable packages whose source is gone'
  const inJob = includeSource(project, recipe, source, name)
  const site = dirname(location)
  const paths = [...files.keys()].filter((path) => !isOutsideSite(path))
  const texts = project.laptop.gate.readInstalled(site, paths)
  const isCompiled =
    one.tags.some((tag) => !tag.endsWith('-none-any')) || texts.values().some((text) => text.includes('\0'))
  recipe.settings.projects.push({ name, version, requirement: isCompiled ? ['-e', `./${inJob}`] : [] })
  if (!isCompiled) {
    const spellings = new RegExp(
      [followLinks(source), resolve(source)].map((path) => RegExp.escape(path)).join('|'),
      'g',
    )
    for (const [path, text] of texts)
      recipe.settings.runFiles[join('@SITE@', path)] = /\.(pth|py|json)$/.test(path)
        ? text.replaceAll(spellings, () => placeholderOf(inJob))
        : text
    addCommands(target, listCommands(one))
  }
  return 'Using the source of your editable packages'
}

/** Lists the files in site-packages that belong to no package. */
function listUnowned({ sites, packages, conda }: InstalledEnvironment, suffix: string): readonly string[] {
  const isOwned = (name: string) =>
    packages.some(({ files, modules }) => files.has(name) || modules.includes(basename(name, '.py'))) ||
    conda.some(({ pythonEntries }) => pythonEntries.includes(name))
  return sites.flatMap(pathsIn).filter((path) => path.endsWith(suffix) && !isOwned(basename(path)))
}

/** Adds the modules that the user has copied into site-packages, such as a sitecustomize.py. */
export function addLooseModules(project: ProjectOnLaptop, recipe: Recipe, environment: InstalledEnvironment): void {
  // Names such as _virtualenv.py belong to the tools that made the environment.
  const paths = listUnowned(environment, '.py').filter(
    (path) => /^[a-z]/i.test(basename(path)) && lstatSync(path).isFile(),
  )
  for (const location of paths) {
    const name = basename(location)
    sendFiles({ project, recipe, environment }, { name, location }, [name], false)
  }
  noteRepair(
    recipe,
    'Sending your own modules in site-packages',
    paths.map((path) => basename(path)),
  )
}

/** Adds the eggs and folders that setup.py, `conda develop` or the user has put on Python's path. */
export function addPathFiles(project: ProjectOnLaptop, recipe: Recipe, environment: InstalledEnvironment): void {
  const { prefix } = environment
  const files = listUnowned(environment, '.pth')
  const folders = files.flatMap((file) =>
    (readRecord(prefix, file).match(/^[./].*/gm) ?? [])
      .map((line) => resolve(dirname(file), line.trim()))
      .filter(existsSync),
  )
  if (folders.length === 0) return
  const target = { project, recipe, environment }
  const eggs = folders.filter((path) => path.endsWith('.egg') && environment.sites.includes(dirname(path)))
  for (const location of eggs) {
    const [name, contents] = [basename(location), listFilesAt(dirname(location), location)]
    requirePortable(recipe, name, contents)
    sendFiles(target, { name, location }, contents, false)
  }
  const names = eggs.map((path) => basename(path))
  noteRepair(recipe, 'Sending your installed copy', names)
  const paths = folders
    .filter((path) => !eggs.includes(path))
    .map((path) => includeSource(project, recipe, path, basename(path)))
  recipe.settings.runFiles['@SITE@/muster-paths.pth'] =
    `${[...paths.map(placeholderOf), ...names.map(formatEggPath)].join('\n')}\n`
  const small = pathsIn(join(prefix, 'bin')).filter((path) => lstatSync(path).size < 4096)
  addCommands(target, small, /# EASY-INSTALL-(ENTRY-)?SCRIPT/)
  noteRepair(
    recipe,
    "Using the folders on your Python's path",
    paths.map((path) => `${path}/`),
  )
}

/** The worker replaces this with the absolute path. */
const placeholderOf = (inJob: string) => `@PATH:${inJob}:PATH@`

function listCommands({ files, location }: PythonPackage): readonly string[] {
  return [...files.keys()].filter(isOutsideSite).map((path) => resolve(dirname(location), path))
}

/** @param pattern - what their text must match */
function addCommands({ project, recipe, environment }: Target, paths: readonly string[], pattern = /^#!/): void {
  const bin = join(environment.prefix, 'bin')
  const names = paths.filter((path) => dirname(path) === bin).map((path) => basename(path))
  for (const [name, text] of project.laptop.gate.readInstalled(bin, names)) {
    // For a path with spaces, installers write a prologue that is valid both in sh and in Python.
    const portable = text.replace(/^#!(.*python.*|\/bin\/sh\n'''exec'.*\n' ''')/, '#!/usr/bin/env python')
    if (pattern.test(text)) recipe.settings.runFiles[`bin/${name}`] = portable
  }
}
