import type { GroupResource, UserResource } from '@muster/contexts/resources/resource.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { ApplyError } from '../apply-error.ts'
import { type AccountFiles, findAccount } from './account-files.ts'
import { entriesOf, entryOf, numbersIn, withEntry } from './account-lines.ts'
import type { LoginDefs } from './login-defs.ts'

/** The ID that other programs use to mean "no ID". It is never assigned. */
const OVERFLOW_ID = 65534

/** An account to create. Omitted fields come from the machine's defaults. */
export interface NewAccount extends Pick<UserResource, 'uid' | 'isSystem' | 'comment' | 'expiresOn' | 'inactiveDays'> {
  readonly name: string
  readonly home: string
  readonly shell: string
  /** ID of the primary group. If undefined, a group with the account's name is created. */
  readonly gid: number | undefined
  /** Days since 1970, stored as the date of the last password change. */
  readonly today: number
}

/** Adds a group as `groupadd` does: by default with the next ID above those in use, or below them for a system group. */
export function addGroup(
  files: AccountFiles,
  defs: LoginDefs,
  { name, isSystem, gid }: Pick<GroupResource, 'name' | 'isSystem' | 'gid'>,
): AccountFiles {
  return withGroup(files, name, gid ?? nextGroupId(files, defs, name, isSystem))
}

function nextGroupId(files: AccountFiles, defs: LoginDefs, name: string, isSystem: boolean): number {
  const used = numbersIn(files.group ?? '', 2)
  return isSystem
    ? idBelow(used, defs.systemGidMin, defs.systemGidMax, name)
    : idAbove(used, defs.gidMin, defs.gidMax, name)
}

/** Adds an account as `useradd` does, with its own group unless one is given. Does not create the home directory. */
export function addAccount(files: AccountFiles, defs: LoginDefs, account: NewAccount): AccountFiles {
  const { name, isSystem = false, comment = '' } = account
  const used = numbersIn(files.passwd ?? '', 2)
  const uid =
    account.uid ??
    (isSystem
      ? idBelow(used, defs.systemUidMin, defs.systemUidMax, name)
      : idAbove(used, defs.uidMin, defs.uidMax, name))
  const [min, max] = isSystem ? [defs.systemGidMin, defs.systemGidMax] : [defs.gidMin, defs.gidMax]
  const canShareId = uid >= min && uid <= max && !numbersIn(files.group ?? '', 2).has(uid)
  const gid = account.gid ?? (canShareId ? uid : nextGroupId(files, defs, name, isSystem))
  const withOwnGroup = account.gid === undefined ? withGroup(files, name, gid) : files
  const hasShadow = files.shadow !== undefined
  const passwd = withEntry(files.passwd ?? '', [
    name,
    hasShadow ? 'x' : '!',
    `${uid}`,
    `${gid}`,
    // The files are handled byte by byte.
    Buffer.from(comment, 'utf8').toString('latin1'),
    account.home,
    account.shell,
  ])
  const hasSubordinates = !isSystem && uid >= defs.uidMin && uid <= defs.uidMax
  return {
    ...withOwnGroup,
    passwd,
    shadow: hasShadow ? withEntry(files.shadow ?? '', newShadowEntry(account, defs)) : undefined,
    subuid: hasSubordinates ? withSubordinate(files.subuid, defs, name) : files.subuid,
    subgid: hasSubordinates ? withSubordinate(files.subgid, defs, name) : files.subgid,
  }
}

function newShadowEntry({ name, today, isSystem, inactiveDays, expiresOn }: NewAccount, defs: LoginDefs) {
  // useradd gives system accounts no aging information.
  if (isSystem === true) return [name, '!', `${today}`, '', '', '', '', '', '']
  return shadowEntry(name, '!', today, defs)
    .with(6, inactiveDays === undefined || inactiveDays < 0 ? '' : `${inactiveDays}`)
    .with(7, expiresOn === undefined ? '' : `${Date.parse(expiresOn) / MS_PER_DAY}`)
}

/** Sets login shell and primary group of an account, and its comment if one is given. */
export function setShellAndGroup(
  files: AccountFiles,
  name: string,
  shell: string,
  gid: number,
  comment?: string,
): AccountFiles {
  const present = requireAccount(files, name)
  const fields = comment === undefined ? present : present.with(4, Buffer.from(comment).toString('latin1'))
  return { ...files, passwd: withEntry(files.passwd ?? '', fields.with(3, `${gid}`).with(6, shell)) }
}

/** Returns an account's password field from shadow, or else from passwd. */
export function passwordHashOf(files: AccountFiles, name: string): string | undefined {
  return entryOf(files.shadow ?? '', name)?.[1] ?? entryOf(files.passwd ?? '', name)?.[1]
}

/**
 * Stores a password hash in the shadow file. The file is created (0600) if it is missing, because passwd is
 * world-readable.
 */
export function setPasswordHash(
  files: AccountFiles,
  defs: LoginDefs,
  name: string,
  hash: string,
  today: number,
): AccountFiles {
  const fields = requireAccount(files, name)
  const present = entryOf(files.shadow ?? '', name)
  const entry = present === undefined ? shadowEntry(name, hash, today, defs) : present.with(1, hash).with(2, `${today}`)
  return {
    ...files,
    passwd: withEntry(files.passwd ?? '', fields.with(1, 'x')),
    shadow: withEntry(files.shadow ?? '', entry),
  }
}

function requireAccount(files: AccountFiles, name: string): readonly string[] {
  const fields = entryOf(files.passwd ?? '', name)
  if (fields !== undefined && findAccount(files, name) !== undefined) return fields
  throw new ApplyError('unknown-account', `user ${name} does not exist`, {
    hint: `Define the user ${name} earlier in the context.`,
  })
}

function withGroup(files: AccountFiles, name: string, id: number): AccountFiles {
  return {
    ...files,
    group: withEntry(files.group ?? '', [name, 'x', `${id}`, '']),
    gshadow: files.gshadow === undefined ? undefined : withEntry(files.gshadow, [name, '!', '', '']),
  }
}

function shadowEntry(name: string, hash: string, today: number, defs: LoginDefs): readonly string[] {
  const days = (value: number) => (value < 0 ? '' : `${value}`)
  const { min, max, warn } = defs.passwordDays
  return [name, hash, `${today}`, days(min), days(max), days(warn), '', '', '']
}

/** Returns the ID after the highest one in use, or the lowest free ID if the range ends there. */
function idAbove(used: ReadonlySet<number>, min: number, max: number, name: string): number {
  const inRange = [...used].filter((id) => id >= min && id <= max)
  const next = inRange.length === 0 ? min : Math.max(...inRange) + 1
  if (next <= max && next !== OVERFLOW_ID) return next
  for (let id = min; id <= max; id += 1) if (!used.has(id) && id !== OVERFLOW_ID) return id
  throw noFreeId(name, min, max)
}

/** Returns the ID before the lowest one in use, or the highest free ID if the range starts there. */
function idBelow(used: ReadonlySet<number>, min: number, max: number, name: string): number {
  const inRange = [...used].filter((id) => id >= min && id <= max)
  const next = inRange.length === 0 ? max : Math.min(...inRange) - 1
  if (next >= min) return next
  for (let id = max; id >= min; id -= 1) if (!used.has(id)) return id
  throw noFreeId(name, min, max)
}

function noFreeId(name: string, min: number, max: number): ApplyError {
  return new ApplyError('accounts-full', `no free ID between ${min} and ${max} for ${name}`, {
    hint: 'Remove unused accounts, or widen the range in /etc/login.defs.',
  })
}

/**
 * Allocates subordinate IDs after all ranges in use. Allocates none if the file is missing or the range is exhausted.
 */
function withSubordinate(text: string | undefined, defs: LoginDefs, name: string): string | undefined {
  if (text === undefined || entryOf(text, name) !== undefined) return text
  const { min, max, count } = defs.subordinate
  const ends = entriesOf(text).map((fields) => Number(fields[1]) + Number(fields[2]))
  const start = Math.max(min, ...ends.filter(Number.isFinite))
  return count <= 0 || start + count - 1 > max ? text : withEntry(text, [name, `${start}`, `${count}`])
}

const MS_PER_DAY = 86_400_000

/** Days since 1970-01-01, as the shadow file counts them. */
export function daysSinceEpoch(clock: Clock): number {
  return Math.floor(clock.now() / MS_PER_DAY)
}
