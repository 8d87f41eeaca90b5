import { closeSync, openSync, readlinkSync, readSync } from 'node:fs'
import { basename, dirname, extname, join, resolve } from 'node:path'
import { parseClientYaml } from '@muster/clouds/drivers/settings/client-files.ts'
import { hasCredentialName } from '@muster/runtime/workstation/credential-patterns.ts'
import {
  foldPath,
  followLinks,
  matchLocations,
  pathBelow,
  pathsIn,
  readStart,
  withParents,
} from '@muster/runtime/workstation/inspect-file.ts'
import type { JobsDeps } from '../deps.ts'
import { openCredentialFinder } from '../laptop/credential-files.ts'
import { ENVIRONMENT_FILES, IGNORE_FILE, isEnvironment, NEVER_COPIED } from '../laptop/project-files.ts'
import { identify, readProjectState, statsOf } from '../laptop/project-state.ts'
import { PLACEHOLDER } from '../laptop/repository.ts'
import { isData, isVisible, isWorkflowState } from './result-names.ts'

/*
 * A job's results are untrusted, so in the user's own folders, what could run needs her yes: code, programs and hidden
 * files. No tool looks into a visible folder that a job has created, so that takes anything.
 */

/** What may happen to one result. */
export type Verdict =
  | { readonly kind: 'arrives' }
  | { readonly kind: 'never' }
  /** It has the text that the job's git shows for a version that was not sent, and never arrives either. */
  | { readonly kind: 'placeholder' }
  /** Her yes covers `path`, which is the result or a folder above it, now and later. */
  | { readonly kind: 'ask-once'; readonly path: string }
  | { readonly kind: 'ask-always'; readonly reason: string }

/** The rules for one download into one folder. Paths are relative to both. Apply them before anything is moved. */
export interface ResultPolicy {
  judge(path: string): Verdict
  /** Returns why deleting a file needs her yes, if it does. */
  explainDeletion(path: string): string | undefined
  /** Whether a path is a visible folder that this job or an earlier one has created. */
  isJobFolder(path: string): boolean
}

/** A download, and where it goes. */
export interface PolicyInput {
  readonly download: string
  readonly folder: string
  /** What the job was given, and the regular files among that. */
  readonly stamps: ReadonlyMap<string, string>
  readonly versions: ReadonlyMap<string, string>
  /** The files with changes of hers that git cannot undo in the job. See `JobRepositories`. */
  readonly unrestorable?: readonly string[] | undefined
  /** Real paths that no result may change. */
  readonly readOnly: readonly string[]
}

/** A file that is a public key or a certificate, which the user may later grant access to. */
const PUBLIC_KEY =
  /^\s*((sk-)?(ssh-|ecdsa-sha2-)[\w@.-]{1,60}\s+AAAA|-----BEGIN (CERTIFICATE|[A-Z0-9 ]{0,20}PUBLIC KEY))/
/** These decide where credentials are sent and who is trusted, in whichever folder they are used. */
const KEY_NAME = /^clouds-public\.|^(authorized_keys|known_hosts|ssh_config)|\.(pub|keys|pem|crt)$/
/** Makes a folder a Python package, which could replace an installed one. Compiled forms count too. */
const PACKAGE_FILE = /^__init__\./
/** The short name of `.git` on a Windows drive. */
const SHORT_GIT = /^git~\d+$/

const ARRIVES: Verdict = { kind: 'arrives' }
const nameOf = (path: string) => foldPath(basename(path))
/** Lists a relative path and the folders above it, outermost first. */
const stepsTo = (path: string) => withParents(path).slice(0, -1).toReversed()

/** Returns the rules for one download. */
export async function openResultPolicy(deps: JobsDeps, input: PolicyInput): Promise<ResultPolicy> {
  const { download, stamps, versions } = input
  const folder = followLinks(input.folder)
  const state = await readProjectState(deps, folder)
  const credentials = await openCredentialFinder(deps)
  const recorded = new Map(state.jobFolders)
  const own = new Set([...stamps.keys(), ...state.formerlyOwn].map(foldPath))
  const unrestorable = new Set(input.unrestorable)
  const repositories = withParents(folder).filter((path) => nameOf(path) === '.git')
  const isReadOnly = matchLocations([...input.readOnly, ...repositories])
  const sides = (path: string) => [join(download, path), join(folder, path)]

  const isNew = (path: string) => statsOf(join(folder, path)) === undefined && !own.has(foldPath(path))
  const isPackage = memoize((path) =>
    sides(path)
      .flatMap(pathsIn)
      .some((one) => PACKAGE_FILE.test(nameOf(one))),
  )
  const isLocalFolder = (path: string) => statsOf(join(folder, path))?.isDirectory() === true
  const isJobFolder: (path: string) => boolean = memoize((path) => {
    const isCreated = isLocalFolder(path)
      ? recorded.get(path) === identify(join(folder, path))
      : isNew(path) && statsOf(join(download, path))?.isDirectory() === true
    const isOrdinary = (step: string) => isLocalFolder(step) || (isNew(step) && !isPackage(step))
    return isCreated && !isPackage(path) && stepsTo(path).every((step) => isVisible(step) && isOrdinary(step))
  })
  const isUnrestricted: (path: string) => boolean = memoize(
    (path) => path !== '.' && (isUnrestricted(dirname(path)) || isWorkflowState(path) || isJobFolder(path)),
  )
  const isForbidden = memoize((path) => {
    const name = nameOf(path)
    const isNeverCopied = NEVER_COPIED.some((one) => foldPath(one) === name) || name.startsWith('.muster-results-')
    const isEnvironmentFile = ENVIRONMENT_FILES.includes(name)
    return isNeverCopied || isEnvironmentFile || SHORT_GIT.test(name) || sides(path).some(isEnvironment)
  })

  const nearby = [...withParents(folder), deps.environment.home].flatMap(pathsIn)
  const given = [...stamps.keys()]
    .filter((path) => (!versions.has(path) || mayBeDefinition(path)) && !isUnrestricted(dirname(path)))
    .map((path) => join(folder, path))
  const paths = [...new Set([...given, ...nearby, ...pathsIn(join(folder, '.git', 'hooks'))])]
  const isInDefinition = matchLocations(await findDefinitionFiles(deps, folder, paths))
  const isLinked = matchLinkTargets(folder, paths)

  function explainSensitive(path: string): string | undefined {
    const local = join(folder, path)
    const isFolder = sides(path).some((one) => statsOf(one)?.isDirectory())
    if (hasCredentialName(path, isFolder) || credentials.isLocation(local)) return 'a credential'
    if (isInDefinition(local)) return "a part of a cluster's definition"
    if (isFolder) return undefined
    const texts = sides(path).map(readStart)
    if (texts.some(credentials.isContent)) return 'a credential'
    if (KEY_NAME.test(nameOf(path)) || texts.some((text) => PUBLIC_KEY.test(text))) return 'a key'
    return texts.some((text) => parseDefinition(nameOf(path), text)) ? "a cluster's definition" : undefined
  }

  function isInert(path: string): boolean {
    return isData(path) && stepsTo(path).every(isVisible) && !sides(path).some(isProgram)
  }

  /** A link redirects whatever the user writes to it later, so it may only lead to what the job could write itself. */
  function isHarmlessLink(path: string): boolean {
    const linked = join(dirname(path), readlinkSync(join(download, path)))
    const target = pathBelow(folder, followLinks(join(folder, linked)))
    if (!target || stepsTo(target).some(isForbidden) || explainSensitive(target) !== undefined) return false
    if (isLinked(join(folder, target)) || isReadOnly(join(folder, target))) return false
    const isToData = isInert(target)
    const isToFolder = sides(target).some((one) => statsOf(one)?.isDirectory())
    if (!isUnrestricted(target) && (isToFolder || !isToData)) return false
    if (isUnrestricted(path)) return true
    // Such as `latest`, unless it is in the place of one of her own.
    const former = pathBelow(folder, followLinks(join(folder, path)))
    const isReplaceable = isNew(path) || (former !== undefined && former !== '' && isUnrestricted(former))
    return isToFolder
      ? /^[\w][\w-]*$/.test(nameOf(path)) && isData(path) && isReplaceable && !isPackage(target)
      : isToData && isInert(path)
  }

  function judge(path: string): Verdict {
    const [source, local] = [join(download, path), join(folder, path)]
    if (stepsTo(path).some(isForbidden) || isReadOnly(local)) return { kind: 'never' }
    if (readHeader(source, PLACEHOLDER.length).toString() === PLACEHOLDER) return { kind: 'placeholder' }
    const sensitive = explainSensitive(path)
    if (sensitive !== undefined) return { kind: 'ask-always', reason: sensitive }
    const [theirs, hers] = [readPlatform(source), readPlatform(local)]
    if (theirs !== undefined && hers !== undefined && theirs !== hers)
      return { kind: 'ask-always', reason: 'a program for another platform than yours' }
    return judgeByLocation(path)
  }

  function judgeByLocation(path: string): Verdict {
    const local = join(folder, path)
    const stats = statsOf(join(download, path))
    const once: Verdict = { kind: 'ask-once', path }
    // With this file, any folder would be a repository to git, which then runs what its `config` names.
    if (!stats?.isDirectory() && (isLinked(local) || nameOf(path) === 'head')) return once
    if (stats?.isSymbolicLink()) return isHarmlessLink(path) ? ARRIVES : { ...once, path: findNewFolder(path) ?? path }
    if (isUnrestricted(path)) return ARRIVES
    const newFolder = findNewFolder(path)
    if (newFolder === undefined && (stats?.isDirectory() || isInert(path))) return ARRIVES
    // A tool's hidden cache gets new names with every run, and one yes must cover those.
    return { ...once, path: stepsTo(path).find((step) => step === newFolder || !isVisible(step)) ?? path }
  }

  /** Returns the new package or hidden folder that a path is a part of. */
  function findNewFolder(path: string): string | undefined {
    if (isUnrestricted(path)) return undefined
    const folders = stepsTo(path).filter((step) => statsOf(join(download, step))?.isDirectory())
    return folders.find((step) => isNew(step) && !isJobFolder(step))
  }

  function explainDeletion(path: string): string | undefined {
    // git deletes a file before it notices that it lacks the version to restore, which looks like any other deletion.
    if (unrestorable.has(path)) return 'it has changes that you have not committed'
    const isIgnoreFile = [IGNORE_FILE, '.gitignore'].includes(nameOf(path)) && !isUnrestricted(path)
    return isIgnoreFile ? 'it keeps files private' : explainSensitive(path)
  }
  return { judge, explainDeletion, isJobFolder }
}

function memoize(test: (path: string) => boolean): (path: string) => boolean {
  const known = new Map<string, boolean>()
  return (path) => {
    const result = known.get(path) ?? test(path)
    known.set(path, result)
    return result
  }
}

/** On a FAT or Windows drive, data is executable too, so the mode alone tells only without an extension. */
export function isProgram(path: string): boolean {
  const stats = statsOf(path)
  if (!stats?.isFile()) return false
  if (/^#! ?\//.test(readHeader(path).toString('latin1'))) return true
  return (stats.mode & 0o111n) !== 0n && (extname(path) === '' || readPlatform(path) !== undefined)
}

/** Identifies the system and the processor that a compiled program or library is for. */
function readPlatform(path: string): string | undefined {
  const header = readHeader(path).toString('hex')
  if (header.startsWith('7f454c46')) return `ELF ${header.slice(36, 40)}`
  if (/^(c[ef]faedfe|cafebab[ef]000000)/.test(header)) return 'Mach-O'
  return header.startsWith('4d5a9000') ? 'PE' : undefined
}

function readHeader(path: string, length = 20): Buffer {
  const header = Buffer.alloc(length)
  const stats = statsOf(path)
  if (!stats?.isFile() || (stats.mode & 0o400n) === 0n) return header
  const file = openSync(path, 'r')
  try {
    readSync(file, header)
  } finally {
    closeSync(file)
  }
  return header
}

/** Returns a test for whether writing a file would change what one of these paths, if it is a link, configures or runs. */
function matchLinkTargets(folder: string, paths: readonly string[]): (real: string) => boolean {
  const links = paths.filter((path) => (!isData(path) || extname(path) === '') && statsOf(path)?.isSymbolicLink())
  const inFolder = links.filter((path) => pathBelow(folder, followLinks(path)))
  const targets = new Set(inFolder.map((path) => foldPath(followLinks(path))))
  // A file or another link in the place of a folder would redirect the link.
  const ways = new Set([...targets].flatMap(withParents))
  const isInHidden = matchLocations(inFolder.filter((path) => !isVisible(path)))
  return (real) =>
    ways.has(foldPath(real)) ||
    isInHidden(real) ||
    (PACKAGE_FILE.test(nameOf(real)) && targets.has(foldPath(dirname(real))))
}

/** Lists the definitions of the user's clusters, and the files that those or any others among `paths` name. */
async function findDefinitionFiles(
  deps: JobsDeps,
  folder: string,
  paths: readonly string[],
): Promise<readonly string[]> {
  const deployed = await deps.listDefinitionFiles()
  const named = [...new Set([...deployed, ...paths])].filter(mayBeDefinition).flatMap((path) => {
    const files = stringsIn(parseDefinition(path, readStart(path))).filter((text) =>
      /^[^\n\0]*[./][^\n\0]+$/.test(text),
    )
    return files.map((file) => resolve(dirname(path), file))
  })
  // A mount point in a definition, such as /home, must not cover the whole project.
  return [...deployed, ...named].filter((path) => foldPath(followLinks(path)).startsWith(`${foldPath(folder)}/`))
}

function mayBeDefinition(path: string): boolean {
  return /\.(ya?ml|json)$/i.test(path)
}

function parseDefinition(path: string, text: string): object | undefined {
  // Parsing is slow, and only an escape or an escaped line break can spell the key in another way.
  if (!mayBeDefinition(path) || !/services|\\[xuU\r\n]/.test(text)) return undefined
  try {
    const value = parseClientYaml(text, path)
    return 'services' in value || 'definition' in value ? value : undefined
  } catch {
    // It may be in the middle of an edit, so its paths still count.
    return text.match(/\.\/[^\s"',}]+/g) ?? undefined
  }
}

function stringsIn(value: unknown, seen = new Set<object>()): readonly string[] {
  if (typeof value === 'string') return [value]
  // A YAML alias can form a cycle.
  if (typeof value !== 'object' || value === null || seen.has(value)) return []
  seen.add(value)
  return Object.values(value).flatMap((item) => stringsIn(item, seen))
}
