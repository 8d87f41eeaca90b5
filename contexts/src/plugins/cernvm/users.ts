import { Secret } from '@muster/protocol/secret.ts'
import type { Origin, PasswordValue, Resource } from '../../resources/resource.ts'
import { type Entry, splitEntries } from '../../sections/option-values.ts'
import type { ProblemList } from '../../userdata/diagnostics/problem.ts'
import type { Option } from '../../userdata/ini/ini.ts'
import { type Span, trimBlank } from '../../userdata/text.ts'
import { isAccountName } from '../names.ts'

/** One entry of `users`. */
export interface UserEntry {
  readonly name: string
  readonly group: string
  readonly password: PasswordValue
  /**
   * Whether this is the first entry as written, which is the administrator. If it is left out, nobody inherits the
   * role.
   */
  readonly isFirst: boolean
  readonly span: Span
}

/** Groups that the first account joins on creation. `wheel` or `sudo` grants administrator rights. */
const FIRST_USER_GROUPS = ['wheel', 'docker', 'sudo'] as const

const NAME_HINT =
  'A name starts with a letter or "_", may contain letters, digits, ".", "_" and "-", and has at most 32 characters.'
const FORMAT_HINT = 'Write NAME:GROUP:PASSWORD and separate entries with commas. Passwords cannot contain "," or ":".'

/** Reads `users`. An empty group defaults to the first organization in lowercase, or else to the username. */
export function readUsers(
  option: Option | undefined,
  organisations: readonly string[],
  problems: ProblemList,
): readonly UserEntry[] {
  const users = new Map<string, UserEntry>()
  for (const entry of splitEntries(option, 'users')) {
    const user = readUser(entry, organisations, problems)
    if (user === undefined) continue
    if (users.has(user.name)) {
      problems.add('invalid-value', user.span, `"${user.name}" is listed twice`, 'Remove one of the entries.')
    } else users.set(user.name, user)
  }
  return [...users.values()]
}

function readUser(entry: Entry, organisations: readonly string[], problems: ProblemList): UserEntry | undefined {
  const fields = entry.text.split(':')
  if (fields.length !== 3) {
    const message = `A user needs 3 fields separated by colons, but this one has ${fields.length}`
    problems.add('invalid-value', entry.span, message, FORMAT_HINT)
    return undefined
  }
  const [name = '', givenGroup = '', password = ''] = fields.map(trimBlank)
  const group =
    givenGroup === '' ? (organisations.map((one) => one.toLowerCase()).find(isAccountName) ?? name) : givenGroup
  const fault = faultOf(name, group)
  if (fault !== undefined) {
    problems.add('invalid-value', entry.span, fault.message, fault.hint)
    return undefined
  }
  const value = readPassword(password)
  if (value.form === 'plain') {
    const hint = 'Use a hash, for example from "openssl passwd -6".'
    problems.add('plain-password', entry.span, `The password for "${name}" is in plain text`, hint)
  }
  return { name, group, password: value, isFirst: entry.index === 0, span: entry.span }
}

function faultOf(name: string, group: string): { readonly message: string; readonly hint: string } | undefined {
  if (!isAccountName(name)) return { message: 'This is not a valid username', hint: NAME_HINT }
  if (!isAccountName(group)) return { message: 'This is not a valid group name', hint: NAME_HINT }
  if (name !== 'root' || group === 'root') return undefined
  return { message: 'The group of root cannot be changed', hint: 'Write root:root:PASSWORD.' }
}

/** Classifies a password. Modular crypt hashes are stored as is, and an empty password is generated on the machine. */
export function readPassword(text: string): PasswordValue {
  if (text === '') return { form: 'generated' }
  const isHash =
    /^\$(?:1|2[abxy]?|3|5|6|7|y|gy|sha1|md5|apr1|scrypt|argon2(?:id?|d)|pbkdf2[a-z0-9-]*)(?:,[^$]*)?\$[!-9;-~]+$/.test(
      text,
    )
  return { form: isHash ? 'hash' : 'plain', secret: new Secret(text) }
}

/**
 * Plans the groups, then each account with its password. A group named after a user is that user's own group; the
 * others are system groups, as in the legacy agent.
 */
export function planUsers(users: readonly UserEntry[], shell: string): readonly Resource[] {
  if (users.length === 0) return []
  return [...planGroups(users), ...users.flatMap((user) => planUser(user, shell))]
}

function planGroups(users: readonly UserEntry[]): readonly Resource[] {
  const names = new Set(users.map((user) => user.name))
  const groups = new Map<string, Resource>()
  const add = (name: string, isSystem: boolean, origin: Origin): void => {
    if (!groups.has(name)) groups.set(name, { kind: 'group', name, isSystem, origin })
  }
  for (const user of users) {
    if (user.isFirst) add('wheel', !names.has('wheel'), originOf(user))
    add(user.group, !names.has(user.group), originOf(user))
  }
  return [...groups.values()]
}

function planUser(user: UserEntry, shell: string): readonly Resource[] {
  const { name, group, password } = user
  const origin = originOf(user)
  const isAdministrator = user.isFirst && name !== 'root'
  return [
    {
      kind: 'user',
      name,
      group,
      shell,
      groupsWhenCreated: isAdministrator ? FIRST_USER_GROUPS : [],
      groups: name === group ? [] : ['users'],
      origin,
    },
    { kind: 'password', user: name, password, origin },
  ]
}

function originOf(user: UserEntry): Origin {
  return { plugin: 'cernvm', span: user.span }
}
