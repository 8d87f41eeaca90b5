import { Secret } from '@muster/protocol/secret.ts'
import { concatBytes, utf8ToBytes } from '@noble/hashes/utils.js'
import { readPassword } from '../plugins/cernvm/users.ts'
import { isAccountName } from '../plugins/names.ts'
import type { PasswordResource, PasswordValue, Resource } from '../resources/resource.ts'
import { type ConfigNode, childOf } from '../userdata/config-node.ts'
import type { ProblemList } from '../userdata/diagnostics/problem.ts'
import { CHPASSWD_KEYS, CHPASSWD_USER_KEYS } from './keys.ts'
import type { Planning } from './planning.ts'
import {
  attempt,
  checkedAt,
  flagAt,
  isOneLine,
  mapOf,
  oneOrMany,
  originOf,
  reject,
  textAt,
  textOf,
} from './read-values.ts'

export const SSHD_CONFIG = '/etc/ssh/sshd_config'
/** sshd uses the first value that it reads, so this name sorts before the image's files and `50-cloud-init.conf`. */
const SSHD_DROP_IN = '/etc/ssh/sshd_config.d/00-cloud-config.conf'

/** One account's password as written. */
interface Entry {
  readonly user: string
  /** `text`, `hash` or `RANDOM`. */
  readonly type: string
  readonly text: string
  readonly node: ConfigNode
}

/** Plans `chpasswd`, or else `password` for the default account. @returns the passwords by account */
export function planPasswords(
  { root, problems }: Planning,
  defaultName: string | undefined,
): ReadonlyMap<string, PasswordResource> {
  const given = childOf(root, 'chpasswd')
  const settings = given && attempt(problems, 'it', () => mapOf(given, '"chpasswd"', CHPASSWD_KEYS, problems))
  const isExpired = (settings && attempt(problems, 'it', () => flagAt(settings, 'expire'))) ?? true
  const read = <T>(reader: () => T) => attempt(problems, 'the password', reader) ?? []
  const users = oneOrMany(childOf(settings, 'users'))
  const list = oneOrMany(childOf(settings, 'list'))
  const entries = [
    ...users.flatMap((node) => read(() => readUser(node, problems))),
    ...list.flatMap((node) =>
      read(() => textOf(node, 'An entry of "list"').split('\n'))
        .filter((line) => line.trim() !== '')
        .flatMap((line) => read(() => readLine(line, node))),
    ),
  ]
  const password = childOf(root, 'password')
  if (password !== undefined && users.length + list.length > 0) {
    const message = '"password" has no effect, because "chpasswd" lists accounts'
    problems.add('entry-ignored', password.span, message, 'Add the default account to "chpasswd".')
  } else if (password !== undefined && defaultName !== undefined) {
    const text = attempt(problems, 'it', () => textAt(root, 'password'))?.replace(/\n$/, '')
    if (text !== undefined) entries.push(readLine(`${defaultName}:${text}`, password))
  }
  // The last entry for an account wins, and cloud-init sets the hashes last.
  entries.sort((left, right) => Number(left.type === 'hash') - Number(right.type === 'hash'))
  const planned = entries.flatMap((entry) =>
    read((): PasswordResource => {
      const value = readValue(entry, problems)
      // An expired password that nobody knows would also block logins with a key.
      const expiry = 'secret' in value ? { isExpired } : {}
      return { kind: 'password', user: entry.user, password: value, ...expiry, origin: originOf(entry.node) }
    }),
  )
  return new Map(planned.map((one) => [one.user, one]))
}

function readUser(node: ConfigNode, problems: ProblemList): Entry {
  const entry = mapOf(node, 'An entry of "users"', CHPASSWD_USER_KEYS, problems)
  return {
    user: textAt(entry, 'name') ?? '',
    type: checkedAt(entry, 'type', (type) => /^(?:text|hash|RANDOM)$/.test(type), 'text, hash or RANDOM') ?? 'hash',
    text: textAt(entry, 'password')?.replace(/\n$/, '') ?? '',
    node: childOf(entry, 'password') ?? node,
  }
}

function readLine(line: string, node: ConfigNode): Entry {
  const colon = line.indexOf(':')
  if (colon === -1) reject(node, 'Each line of "list" must have the form NAME:PASSWORD')
  const text = line.slice(colon + 1)
  const type = /^R(?:ANDOM)?$/.test(text) ? 'RANDOM' : readPassword(text).form === 'hash' ? 'hash' : 'text'
  return { user: line.slice(0, colon).trim(), type, text, node }
}

function readValue({ user, type, text, node }: Entry, problems: ProblemList): PasswordValue {
  if (!isAccountName(user)) reject(node, 'A password needs a valid user name')
  if (type === 'RANDOM') {
    const hint = 'To log in with a password, set one, for example from a secret parameter.'
    problems.add('unusual-value', node.span, `The random password for "${user}" is never shown`, hint)
    return { form: 'generated', isReplacing: true }
  }
  if (text === '' || !isOneLine(text)) reject(node, 'A password must be one line, and not empty')
  if (type === 'text') return { form: 'plain', secret: new Secret(text) }
  const password = readPassword(text)
  if (password.form === 'hash') return password
  if (!/^[*!]/.test(text)) {
    const hint = 'Add "type: text", or use the output of "openssl passwd -6".'
    problems.add('entry-ignored', node.span, `This is not a password hash, so "${user}" gets no password`, hint)
  }
  return { form: 'locked' }
}

/** Whether a drop-in can set `PasswordAuthentication`, given the text of sshd's main file. */
export function readsDropInsFirst(sshdConfig: string): boolean {
  const first = /^[ \t]*(?:(Include)\s.*sshd_config\.d\/\*|PasswordAuthentication\b|Match\s)/im.exec(sshdConfig)
  return first?.[1] !== undefined
}

/**
 * Adds `ssh_pwauth` to the files that are written before sshd restarts.
 *
 * @param deferred - the files that are written later
 */
export function withPasswordLogin(
  files: readonly Resource[],
  deferred: readonly Resource[],
  { root, facts, problems }: Planning,
): readonly Resource[] {
  const node = childOf(root, 'ssh_pwauth')
  const isAllowed = attempt(problems, 'it', () =>
    textAt(root, 'ssh_pwauth')?.toLowerCase() === 'unchanged' ? undefined : flagAt(root, 'ssh_pwauth'),
  )
  if (node === undefined || isAllowed === undefined) return files
  const line = `PasswordAuthentication ${isAllowed ? 'yes' : 'no'}`
  const origin = originOf(node)
  const isMain = (one: Resource) => one.kind === 'file' && one.path === SSHD_CONFIG
  if (files.some(isMain)) return files.map((one) => (isMain(one) ? withFirstLine(one, line) : one))
  if (facts.ignoresSshdDropIns === true && !deferred.some(isMain)) {
    const edits = [{ edit: 'first-line', line }] as const
    return [...files, { kind: 'edit', path: SSHD_CONFIG, edits, whenMissing: 'skip', mode: 0o600, origin }]
  }
  const content = new TextEncoder().encode(`${line}\n`)
  const effect = `${isAllowed ? 'allows' : 'forbids'} SSH logins by password`
  return [...files, { kind: 'file', path: SSHD_DROP_IN, content, effect, mode: 0o644, owner: {}, origin }]
}

function withFirstLine(file: Resource, line: string): Resource {
  if (file.kind !== 'file' || 'copyOf' in file.content) return file
  if (file.content instanceof Secret) return { ...file, content: new Secret(`${line}\n${file.content.reveal()}`) }
  return { ...file, content: concatBytes(utf8ToBytes(`${line}\n`), file.content) }
}
