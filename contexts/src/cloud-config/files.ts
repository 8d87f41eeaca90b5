import { Secret } from '@muster/protocol/secret.ts'
import { concatBytes, utf8ToBytes } from '@noble/hashes/utils.js'
import { isAccountName } from '../plugins/names.ts'
import type { AppendResource, FileResource, Ownership, Resource } from '../resources/resource.ts'
import { type ConfigMap, type ConfigNode, childOf, listNode, scalarsIn } from '../userdata/config-node.ts'
import { createProblemList, type ProblemList } from '../userdata/diagnostics/problem.ts'
import { didYouMean } from '../userdata/diagnostics/suggest.ts'
import { decodeBase64, decodeUtf8 } from '../userdata/encoding/base64.ts'
import { gunzip } from '../userdata/encoding/gunzip.ts'
import { FILE_KEYS } from './keys.ts'
import type { Planning } from './planning.ts'
import {
  attempt,
  checkedAt,
  flagAt,
  isOneLine,
  mapOf,
  oneOrMany,
  originOf,
  readEach,
  reject,
  shown,
  textAt,
  textOf,
} from './read-values.ts'

/** Maximum size of all compressed files of a context, once decompressed. */
const MAX_INFLATED_MIB = 4
const ENCODINGS = ['b64', 'base64', 'gz', 'gzip', 'gz+b64', 'gz+base64', 'gzip+b64', 'gzip+base64', 'text/plain']
const DEFAULT_MODE = 0o644

/** The files of a cloud-config, by when they are written. */
export interface PlannedFiles {
  readonly first: readonly Resource[]
  /** Files of accounts that the cloud-config creates. cloud-init fails on these unless they are deferred. */
  readonly afterUsers: readonly Resource[]
  readonly deferred: readonly Resource[]
  /** Of all files, including those that cloud-init downloads. */
  readonly modes: readonly Pick<FileResource, 'path' | 'mode' | 'origin'>[]
}

interface FileEntry {
  readonly node: ConfigNode
  readonly path: string
  readonly content: Uint8Array
  readonly mode: number | undefined
  readonly owner: Ownership | undefined
  readonly isAppended: boolean
  readonly isDeferred: boolean
}

/**
 * Plans `write_files`. Entries for the same path are combined into the file that cloud-init would end up with.
 *
 * @param accounts - the cloud-config's users and groups
 */
export function planFiles(planning: Planning, accounts: readonly Resource[]): PlannedFiles {
  const { root, problems, passed } = planning
  const decode = createDecoder()
  const all = readEach(root, 'write_files', problems, (item) =>
    readFile(mapOf(item, 'A file', FILE_KEYS, problems), decode, problems),
  )
  const { entries = [], fetched = [] } = Object.groupBy(all, ({ node }) =>
    childOf(node, 'source') === undefined ? 'entries' : 'fetched',
  )
  for (const [module, isDeferred] of [
    ['write_files', false],
    ['write_files_deferred', true],
  ] as const) {
    const items = fetched.filter((entry) => entry.isDeferred === isDeferred).map(({ node }) => node)
    if (items[0] !== undefined) passed.push({ module, key: 'write_files', node: listNode(items, items[0].span) })
  }
  const users = accounts.flatMap((one) => (one.kind === 'user' && one.whenMissing !== 'skip' ? one : []))
  const names = new Set(accounts.flatMap((one) => (one.kind === 'user' || one.kind === 'group' ? one.name : [])))
  const homes = new Set(users.flatMap(({ name, home }) => (name === 'root' ? [] : (home ?? `/home/${name}`))))
  const needsUsers = ({ path, owner }: FileEntry) =>
    [owner?.user, owner?.group].some((name) => name !== undefined && name !== 'root' && names.has(name)) ||
    [3, 4, 5].some((depth) => homes.has(path.split('/', depth).join('/')))
  const planned = { first: [] as Resource[], afterUsers: [] as Resource[], deferred: [] as Resource[] }
  for (const entry of combine(entries)) {
    const { owner, isDeferred } = entry
    const isOfProgram = isDeferred && owner?.user !== undefined && owner.user !== 'root' && !names.has(owner.user)
    const resource = toResource(isOfProgram ? { ...entry, owner: { ...owner, isOfProgram } } : entry, planning)
    planned[isDeferred ? 'deferred' : needsUsers(entry) ? 'afterUsers' : 'first'].push(resource)
  }
  const modes = combine(all).map(({ path, mode = DEFAULT_MODE, node }) => ({ path, mode, origin: originOf(node) }))
  return { ...planned, modes }
}

function readFile(map: ConfigMap, decode: Decoder, problems: ProblemList): FileEntry {
  const written = checkedAt(map, 'path', (text) => isOneLine(text) && text.length <= 4096, 'a path on one line')
  if (written === undefined) reject(map, 'A file needs a "path"')
  const path = normalizePath(written)
  const at = childOf(map, 'path') ?? map
  if (path === '/') reject(at, '"path" must name a file')
  if (!written.startsWith('/')) {
    problems.add(
      'unusual-value',
      at.span,
      `The path is relative, so the file is written to ${shown(path)}`,
      'Start it with /.',
    )
  }
  return {
    node: map,
    path,
    content: decode(map),
    mode: readMode(childOf(map, 'permissions'), problems),
    owner: readOwner(childOf(map, 'owner')),
    isAppended: flagAt(map, 'append') ?? false,
    isDeferred: flagAt(map, 'defer') ?? false,
  }
}

/** Resolves `.` and `..` against the root directory, which is where cloud-init runs. */
export function normalizePath(path: string): string {
  const names: string[] = []
  for (const name of path.split('/')) {
    if (name === '..') names.pop()
    else if (name !== '' && name !== '.') names.push(name)
  }
  return `/${names.join('/')}`
}

/** Text is octal. A number is used as YAML reads it, so `0644` is octal and `644` is decimal, as in cloud-init. */
function readMode(node: ConfigNode | undefined, problems: ProblemList): number | undefined {
  if (node === undefined) return undefined
  const text = textOf(node, '"permissions"').trim()
  const number = node.kind === 'scalar' && typeof node.value === 'number' ? node.value : undefined
  const mode = number ?? (/^(?:0o)?[0-7]{1,6}$/.test(text) ? Number.parseInt(text.replace('0o', ''), 8) : Number.NaN)
  if (!Number.isInteger(mode) || mode < 0 || mode > 0o7777) {
    reject(node, '"permissions" must be an octal mode', "Write it in quotes, for example '0644'.")
  }
  // Generated texts use decimal numbers on purpose, such as 420 for 0644.
  const isOctal = /^[1-7][0-7]{2,3}$/.test(text) && (mode > 0o777 || /^(?:4[04]0|444|500)$/.test(text))
  if (number !== undefined && isOctal) {
    const message = `Without a leading zero, ${text} is a decimal number and sets the mode ${mode.toString(8)}`
    problems.add('unusual-value', node.span, message, `Write '0${text}'.`)
  }
  return mode
}

function readOwner(node: ConfigNode | undefined): Ownership | undefined {
  if (node === undefined) return undefined
  const names = textOf(node, '"owner"')
    .split(':')
    .map((name) =>
      name
        .trim()
        .replace(/^(?:-1|none)$/i, '')
        .replace(/^0$/, 'root'),
    )
  if (names.length > 2 || names.some((name) => name !== '' && !isAccountName(name))) {
    reject(node, '"owner" must be USER or USER:GROUP', 'Use names rather than numbers.')
  }
  const [user, group] = names
  // As in current versions of cloud-init, so that a new ~/.config belongs to its user.
  const parents = (user || 'root') === 'root' && (group || 'root') === 'root' ? {} : { ownsParents: true }
  return { ...(user ? { user } : {}), ...(group ? { group } : {}), ...parents }
}

function readEncoding(file: ConfigMap): string {
  const encoding = textAt(file, 'encoding')?.trim().toLowerCase() ?? 'text/plain'
  if (ENCODINGS.includes(encoding)) return encoding
  const hint = didYouMean(encoding, ENCODINGS) ?? 'Use b64, gzip or gz+b64.'
  return reject(childOf(file, 'encoding') ?? file, 'Unknown encoding', hint)
}

type Decoder = (file: ConfigMap) => Uint8Array

/** Returns a function that decodes the content of a file. All its calls share one limit. */
function createDecoder(): Decoder {
  let remaining = MAX_INFLATED_MIB * 1024 * 1024
  return (file) => {
    const encoding = readEncoding(file)
    const node = childOf(file, 'content')
    if (node === undefined) return new Uint8Array()
    if (node.kind !== 'scalar')
      reject(node, '"content" must be text', 'Write "content: |" and indent the text below it.')
    const written = node.value instanceof Uint8Array ? node.value : utf8ToBytes(node.text)
    const bytes = encoding.endsWith('64') ? decodeBase64(decodeUtf8(written) ?? '!') : written
    if (bytes === undefined) reject(node, 'The content is not valid base64', 'Encode it again, or remove "encoding".')
    if (!encoding.startsWith('gz')) return bytes
    const { content, failure } = gunzip(bytes, remaining)
    remaining -= content.length
    if (failure === 'too-large') {
      reject(
        node,
        `The compressed files expand to more than ${MAX_INFLATED_MIB} MiB`,
        'Download large files from runcmd.',
      )
    }
    if (failure !== undefined)
      reject(
        node,
        'The content is not valid gzip data',
        'Use "encoding: gz+b64" with the output of: gzip < FILE | base64',
      )
    return content
  }
}

/** Returns one entry per path. A file that is both written early and deferred is written once, at the later time. */
function combine(entries: readonly FileEntry[]): readonly FileEntry[] {
  const ordered = entries.toSorted((left, right) => Number(left.isDeferred) - Number(right.isDeferred))
  return Array.from(Map.groupBy(ordered, ({ path }) => path).values()).flatMap((all) => {
    const used = all.slice(
      Math.max(
        0,
        all.findLastIndex(({ isAppended }) => !isAppended),
      ),
    )
    const last = used.at(-1)
    if (last === undefined) return []
    return {
      ...last,
      content: concatBytes(...used.map(({ content }) => content)),
      mode: used.findLast(({ mode }) => mode !== undefined)?.mode,
      owner: used.findLast(({ owner }) => owner !== undefined)?.owner,
      isAppended: used.every(({ isAppended }) => isAppended),
    }
  })
}

function toResource(
  { node, path, content: bytes, mode, owner, isAppended }: FileEntry,
  { secrets }: Planning,
): FileResource | AppendResource {
  const text = decodeUtf8(bytes)
  const isPrivate = ((mode ?? DEFAULT_MODE) & 0o004) === 0 || secrets.some((secret) => text?.includes(secret.reveal()))
  const common = { path, content: isPrivate && text !== undefined ? new Secret(text) : bytes, origin: originOf(node) }
  if (!isAppended) return { kind: 'file', ...common, mode: mode ?? DEFAULT_MODE, owner: owner ?? {} }
  return { kind: 'append', ...common, ...(mode === undefined ? {} : { mode }), ...(owner && { owner }) }
}

/** An entry of `write_files`, whether or not it is valid. */
export interface WrittenFile {
  readonly entry: ConfigNode
  readonly path: string
  /** Undefined if it cannot be decoded. */
  readonly content: Uint8Array | undefined
}

/** Lists the files of some cloud-configs for inspection, including those that planning would leave out. */
export function readWrittenFiles(roots: readonly ConfigNode[]): readonly WrittenFile[] {
  const problems = createProblemList()
  const decode = createDecoder()
  return roots
    .flatMap((root) => oneOrMany(childOf(root, 'write_files')))
    .map((entry) => {
      const path = normalizePath(scalarsIn(childOf(entry, 'path'))[0]?.scalar.text ?? '')
      return { entry, path, content: entry.kind === 'map' ? attempt(problems, 'it', () => decode(entry)) : undefined }
    })
}
