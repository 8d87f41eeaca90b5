import { type BigIntStats, existsSync, lstatSync, readdirSync, readlinkSync } from 'node:fs'
import { dirname, isAbsolute, join, relative } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { decodeText, TextError } from '@muster/protocol/encoding/text.ts'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { hasCredentialName } from '@muster/runtime/workstation/credential-patterns.ts'
import {
  followLinks,
  matchLocations,
  pathBelow,
  readFirstBytes,
  readStart,
  withParents,
} from '@muster/runtime/workstation/inspect-file.ts'
import ignore, { type Ignore } from 'ignore'
import type { CredentialFinder } from './credential-files.ts'

/** Caches, which are neither copied nor kept. */
export const CACHE_NAMES = [
  '__pycache__',
  '.ipynb_checkpoints',
  '.mypy_cache',
  '.pytest_cache',
  '.ruff_cache',
  '.DS_Store',
]

/** Version control, and software that is built for one computer. What a job writes there stays on the cluster. */
export const WITHHELD_NAMES = ['.git', '.hg', '.svn', '.venv', '.pixi', '.tox', 'node_modules']

/** Names that are copied in neither direction. */
export const NEVER_COPIED = [...CACHE_NAMES, ...WITHHELD_NAMES, '.muster-results-*']

/** R's packages for this computer, most of which are links into a cache. */
const R_LIBRARIES = ['library', 'staging', 'sandbox'].map((name) => `**/renv/${name}/`)

/** The files of a folder that are copied to the cluster. */
export interface ProjectFiles {
  /** The {@link stampOf} of each file, link and folder, by relative path. */
  readonly stamps: ReadonlyMap<string, string>
  /** For each file: its size, and what changes with any write or replacement, even one that restores its mtime. */
  readonly versions: ReadonlyMap<string, string>
  readonly fileCount: number
  readonly bytes: number
  /** The bytes below each top-level name. */
  readonly sizes: ReadonlyMap<string, number>
  /** Of each file. */
  readonly stats: ReadonlyMap<string, BigIntStats>
  /** The target of each link in the copy. One that leads into the folder is relative. */
  readonly links: ReadonlyMap<string, string>
  /** Symbolic links that lead out of the folder. */
  readonly outsideLinks: readonly string[]
  /** Files that are left out because they are credentials. */
  readonly credentials: readonly string[]
  /** These, and all other files that {@link Screen} has left out. */
  readonly withheld: readonly string[]
}

/** Options of {@link listProjectFiles}. */
export interface ListOptions {
  /** Selects relative paths. What is below one that it rejects is left out too. */
  readonly isListed?: (path: string) => boolean
  /** Whether `.musterignore` applies, and what git ignores needs a yes. @default true */
  readonly isIgnoring?: boolean
  /** Paths that are listed although `.musterignore` has them. */
  readonly included?: readonly string[]
  /** The versions that the cluster has already, which need not be searched for credentials again. */
  readonly synced?: ReadonlyMap<string, string>
}

/** Selects the files that are left out, from all files of a folder and the credentials among them. */
export type Screen = (files: ReadonlyMap<string, BigIntStats>, credentials: readonly string[]) => readonly string[]

/** Lists what a job does not need, in the syntax of .gitignore. */
export const IGNORE_FILE = '.musterignore'
const MAX_ENTRIES = 200_000
/** Files that identify a Python or conda environment, whose programs only work where they were installed. */
export const ENVIRONMENT_FILES = ['pyvenv.cfg', 'conda-meta']

/** The next step for a folder that is too large. */
export const IGNORE_HINT = `Share large input between jobs with --data PATH, and list what the job does not need in ${IGNORE_FILE}, which works like .gitignore.`

/** Changes whenever a file's content may have changed. */
export function stampOf({ size, mtimeNs }: BigIntStats): string {
  return `${size}:${mtimeNs}`
}

/** Also changes with a write that restores the file's time. */
export function versionOf(stats: BigIntStats): string {
  return `${stampOf(stats)}:${stats.ctimeNs}`
}

/** How much of a folder would be uploaded. */
export interface FolderSize extends Pick<ProjectFiles, 'bytes' | 'fileCount'> {
  /** Whether counting has stopped early. */
  readonly isPartial?: boolean
}

/** Whether uploading a folder needs a confirmation. */
export function isLarge({ bytes, fileCount, isPartial = false }: FolderSize): boolean {
  return bytes > 1e9 || fileCount > 20_000 || isPartial
}

/** Measures a folder without reading its files. */
export function measureFolder(folder: string): FolderSize {
  const entries = new Map<string, BigIntStats>()
  let isPartial = false
  try {
    walk(folder, {}, entries)
  } catch (error) {
    if (!(error instanceof CliError) && systemCode(error) === undefined) throw error
    isPartial = true
  }
  const sizes = [...entries.values()].filter((stats) => !stats.isDirectory()).map(({ size }) => Number(size))
  return { bytes: sizes.reduce((sum, size) => sum + size, 0), fileCount: sizes.length, isPartial }
}

/**
 * Lists what is copied of a folder.
 *
 * @throws {CliError} bad-file
 */
export function listProjectFiles(
  folder: string,
  finder: CredentialFinder,
  options: ListOptions = {},
  screen: Screen = (_, credentials) => credentials,
): ProjectFiles {
  try {
    const real = followLinks(folder)
    const { entries, namedCredentials } = walk(real, options)
    // A credential's name also covers the file that it links to, and its copies.
    const isNamed = matchLocations(namedCredentials)
    const namedTexts = new Set(namedCredentials.map(readStart).filter((text) => text.trim() !== ''))
    const isCredential = (path: string, isSynced: boolean) => {
      if (isNamed(path) || finder.isLocation(path)) return true
      if (isSynced) return false
      const text = readStart(path)
      return namedTexts.has(text) || finder.isContent(text)
    }
    const files = new Map([...entries].filter(([, stats]) => stats.isFile()))
    const found = new Set(
      [...files].flatMap(([path, stats]) =>
        isCredential(join(real, path), options.synced?.get(path) === versionOf(stats)) ? path : [],
      ),
    )
    const withheld = screen(files, [...found])
    for (const path of withheld) entries.delete(path)
    // The suffix keeps an allowed credential from counting as searched, since she may withdraw her yes.
    const versions = [...files]
      .filter(([path]) => entries.has(path))
      .map(([path, stats]) => [path, versionOf(stats) + (found.has(path) ? '!' : '')] as const)
    const credentials = withheld.filter((path) => found.has(path))
    return { ...summarize(real, entries), credentials, withheld, versions: new Map(versions) }
  } catch (cause) {
    if (cause instanceof CliError || cause instanceof TextError) throw cause
    throw new CliError('bad-file', `Cannot read this folder: ${printable(messageOf(cause))}`, {
      cause,
      hint: IGNORE_HINT,
    })
  }
}

/** Returns the text of a folder's {@link IGNORE_FILE}. A misread rule would upload what it lists. @throws {TextError} */
export function readIgnoreFile(folder: string): string {
  const path = join(folder, IGNORE_FILE)
  return decodeText(readFirstBytes(path), printable(path))
}

/** Returns the rules for what is not uploaded from a folder, or from any folder. */
export function readIgnoreRules(folder?: string): Ignore {
  const rules = ignore({ ignorecase: false, allowRelativePaths: true })
  // The fixed rules come last, so that the folder cannot revoke them.
  return rules.add(folder === undefined ? '' : readIgnoreFile(folder)).add([...NEVER_COPIED, ...R_LIBRARIES])
}

/** The rules for the paths that start with `prefix`. */
interface IgnoreFile {
  readonly prefix: string
  readonly rules: Ignore
}

/**
 * Returns a test for whether the {@link IGNORE_FILE} of a folder, or of a subfolder above a path, lists that path. That of
 * a folder ends with a slash.
 */
export function matchIgnored(folder: string): (path: string) => boolean {
  const known = new Map<string, readonly IgnoreFile[]>()
  function rulesIn(parent: string): readonly IgnoreFile[] {
    let all = known.get(parent)
    if (all === undefined) {
      const text = existsSync(join(folder, parent, IGNORE_FILE)) ? readIgnoreFile(join(folder, parent)) : ''
      const prefix = parent === '.' ? '' : `${parent}/`
      const own =
        text === '' ? [] : [{ prefix, rules: ignore({ ignorecase: false, allowRelativePaths: true }).add(text) }]
      all = parent === '.' ? own : [...rulesIn(dirname(parent)), ...own]
      known.set(parent, all)
    }
    return all
  }
  return (path) => rulesIn(dirname(path)).some(({ prefix, rules }) => rules.ignores(path.slice(prefix.length)))
}

function walk(
  folder: string,
  { isListed = () => true, isIgnoring = true, included = [] }: ListOptions,
  entries = new Map<string, BigIntStats>(),
) {
  const namedCredentials: string[] = []
  const [fixedRules, isInIgnoreFile] = [readIgnoreRules(), matchIgnored(folder)]
  const exceptions = new Set(included.flatMap(withParents).flatMap((path) => [path, `${path}/`]))
  const isIgnored = (path: string) =>
    fixedRules.ignores(path) || (isIgnoring && !exceptions.has(path) && isInIgnoreFile(path))

  function isCopied(path: string, stats: BigIntStats): boolean {
    if (stats.isSymbolicLink() && (isIgnored(`${path}/`) || isEnvironment(join(folder, path)))) return false
    if (!stats.isDirectory()) return (stats.isFile() || stats.isSymbolicLink()) && !isIgnored(path)
    return !isIgnored(`${path}/`) && !isEnvironment(join(folder, path))
  }

  /** Returns undefined for an entry that has just been deleted, or that is ignored and cannot be read by its name. */
  function readStats(path: string): BigIntStats | undefined {
    const stats = lstatSync(join(folder, path), { bigint: true, throwIfNoEntry: false })
    // Node.js puts this character in place of the bytes that it cannot decode.
    if (stats !== undefined || !path.includes('\uFFFD')) return stats
    if (!isListed(path) || isIgnored(path) || isIgnored(`${path}/`)) return undefined
    throw new CliError('bad-file', `Cannot copy ${printable(path)}, because its name is not valid UTF-8`, {
      hint: isIgnoring ? `Rename it, or exclude it with a pattern in ${IGNORE_FILE}.` : 'Rename it.',
    })
  }

  function visit(parent: string): void {
    for (const name of readdirSync(join(folder, parent))) {
      const path = join(parent, name)
      const stats = readStats(path)
      if (stats === undefined) continue
      if (hasCredentialName(path, stats.isDirectory())) namedCredentials.push(join(folder, path))
      if (!isListed(path) || !isCopied(path, stats)) continue
      entries.set(path, stats)
      if (entries.size > MAX_ENTRIES)
        throw new CliError('bad-file', `${folder} has more than ${MAX_ENTRIES} files`, { hint: IGNORE_HINT })
      if (stats.isDirectory()) visit(path)
    }
  }

  visit('')
  if (isIgnoring) removeIgnoredAbove(folder, entries)
  return { entries, namedCredentials }
}

/** A subfolder's line such as `../drafts` has kept that path here while the subfolder was the project. It still does. */
function removeIgnoredAbove(folder: string, entries: Map<string, BigIntStats>): void {
  const subfolders = [...entries.keys()].filter((path) => path.endsWith(`/${IGNORE_FILE}`)).map(dirname)
  const listed = subfolders.flatMap((subfolder) =>
    (readIgnoreFile(join(folder, subfolder)).match(/^\.\.\/.*?(?=\/?\r?$)/gm) ?? []).map((line) =>
      join(subfolder, line),
    ),
  )
  if (listed.length === 0) return
  for (const path of entries.keys()) if (withParents(path).some((one) => listed.includes(one))) entries.delete(path)
}

/** Whether a folder is a Python or conda environment. */
export function isEnvironment(folder: string): boolean {
  return ENVIRONMENT_FILES.some((file) => existsSync(join(folder, file)))
}

function summarize(
  folder: string,
  entries: ReadonlyMap<string, BigIntStats>,
): Omit<ProjectFiles, 'credentials' | 'withheld' | 'versions'> {
  const files = [...entries].filter(([, stats]) => !stats.isDirectory())
  const sizes = new Map<string, number>()
  const outsideLinks: string[] = []
  const links = new Map<string, string>()
  for (const [path, stats] of files) {
    const [top = ''] = path.split('/')
    sizes.set(top, (sizes.get(top) ?? 0) + Number(stats.size))
    if (!stats.isSymbolicLink()) continue
    const target = readlinkSync(join(folder, path))
    const leaves = isAbsolute(target) || /^\.\.(\/|$)/.test(join(dirname(path), target))
    const real = leaves ? followLinks(join(folder, path)) : undefined
    const returns = real !== undefined && pathBelow(folder, real) !== undefined
    links.set(path, returns ? relative(join(folder, dirname(path)), real) || '.' : target)
    if (leaves && !returns) outsideLinks.push(path)
  }
  const stamps = new Map([...entries].map(([path, stats]) => [path, stampOf(stats)]))
  const bytes = [...sizes.values()].reduce((sum, size) => sum + size, 0)
  const stats = new Map(files.filter(([, one]) => one.isFile()))
  return { stamps, fileCount: files.length, bytes, sizes, stats, links, outsideLinks }
}
