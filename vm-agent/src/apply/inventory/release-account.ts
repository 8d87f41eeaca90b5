import { passwordHashOf, setShellAndGroup } from '../accounts/account-edits.ts'
import {
  type Account,
  type AccountFiles,
  commentOf,
  findAccount,
  findGroupId,
  readAccountFiles,
} from '../accounts/account-files.ts'
import { LONG_EXPIRED, lockAccount, restorePassword } from '../accounts/account-locks.ts'
import { changeAccounts } from '../accounts/change-accounts.ts'
import { changeGroups, formatMemberships, groupsOf } from '../accounts/group-members.ts'
import { regroupMutations } from '../accounts/home-directory.ts'
import { hasPassword } from '../accounts/password-hash.ts'
import type { TargetMachine, ToolCall } from '../machine.ts'
import { KEPT, membersOf } from '../state/run-state.ts'
import type { AccountTrace, PasswordTrace } from './inventory.ts'
import type { Release } from './release.ts'

/** Locks an account that a context created, keeping its home. Restores a pre-existing account to its original state. */
export async function releaseAccount(trace: AccountTrace, machine: TargetMachine): Promise<Release> {
  const files = await readAccountFiles(machine.tree)
  const account = findAccount(files, trace.name)
  if (account === undefined) return {}
  if (trace.before !== null) {
    const kept = trace.joined.filter((group) => machine.runState.has(KEPT + membersOf(group)))
    const others = restoreGroups({ ...trace, joined: trace.joined.filter((group) => !kept.includes(group)) }, files)
    const release = restoreLogin(trace, account, commentOf(files, trace.name), others)
    // The trace stays, so that the memberships belong to their context again when it returns.
    return kept.length === 0 ? release : { ...release, after: { ...trace, joined: kept, left: [] } }
  }
  const groups = restoreGroups(trace, files)
  return {
    note: `is locked; its home ${account.home} is kept, and its sessions and programs keep running`,
    accountChanges: [`the account ${trace.name} is locked`],
    after: { ...trace, joined: [], isLocked: true },
    async perform(target) {
      const lock: ToolCall = { argv: ['usermod', '--lock', '--expiredate', LONG_EXPIRED, trace.name] }
      await changeAccounts(target, {
        tools: [...groups.tools, lock],
        edit: async (now) => lockAccount(groups.edit(now), trace.name),
      })
      return undefined
    },
  }
}

/** A change of an account's memberships, as commands and as an edit of the account files. */
interface GroupChange {
  readonly clauses: readonly string[]
  readonly tools: readonly ToolCall[]
  readonly edit: (files: AccountFiles) => AccountFiles
}

function restoreGroups({ name, before, joined, left = [] }: AccountTrace, files: AccountFiles): GroupChange {
  const isMember = (group: string) => groupsOf(files, name).includes(group)
  const leave = joined.filter(isMember)
  const join =
    before === null ? [] : left.filter((group) => findGroupId(files, group) !== undefined && !isMember(group))
  const gpasswd = (option: string, group: string): ToolCall => ({ argv: ['gpasswd', option, name, group] })
  return {
    clauses: formatMemberships(name, join, leave),
    tools: [...leave.map((group) => gpasswd('--delete', group)), ...join.map((group) => gpasswd('--add', group))],
    edit: (now) => changeGroups(now, name, { join, leave }),
  }
}

function restoreLogin(trace: AccountTrace, account: Account, present: string, groups: GroupChange): Release {
  const { name, before, after } = trace
  // Later changes by others stay.
  const shell = before !== null && account.shell === after.shell ? before.shell : account.shell
  const gid = before !== null && account.gid === after.gid ? before.gid : account.gid
  const comment = present === after.comment && present !== before?.comment ? before?.comment : undefined
  const naming = comment === undefined ? [] : ['--comment', comment]
  const isSame = shell === account.shell && gid === account.gid && comment === undefined
  if (isSame && groups.tools.length === 0) return {}
  const login: readonly ToolCall[] = isSame
    ? []
    : [{ argv: ['usermod', '--shell', shell, '--gid', `${gid}`, ...naming, name] }]
  return {
    note: 'is restored to its original settings',
    accountChanges: [...groups.clauses, ...(isSame ? [] : [`the account ${name} gets its original settings back`])],
    async perform(target) {
      await changeAccounts(target, {
        tools: [...login, ...groups.tools],
        edit: async (now) => setShellAndGroup(groups.edit(now), name, shell, gid, comment),
        further: () => regroupMutations(target, account, gid),
      })
      return undefined
    },
  }
}

/**
 * Returns the password field and its date from before any context set them. Undefined if the user has since replaced a
 * password that she had anyway. An account that had none gets none again, or the context would leave a way in.
 */
export function originalPassword({ before, after }: PasswordTrace, present: string, { inventory }: TargetMachine) {
  const kept = inventory.kept(before)
  const [hash = '!', lastChange = ''] = kept === undefined ? [] : Buffer.from(kept).toString('utf8').split(':')
  if (inventory.digestBytes(present) === after) return { hash, lastChange }
  // An empty field would admit anyone.
  return hasPassword(hash) ? undefined : { hash: hash || '!', lastChange }
}

/** Restores the password that a context replaced. An account that a context created ends up without one. */
export async function releasePassword(trace: PasswordTrace, machine: TargetMachine): Promise<Release> {
  const { user } = trace
  const files = await readAccountFiles(machine.tree)
  if (findAccount(files, user) === undefined) return {}
  const original = originalPassword(trace, passwordHashOf(files, user) ?? '', machine)
  if (original === undefined) return { stays: `the password of ${user} was changed after the apply` }
  const { hash, lastChange } = original
  const day: readonly ToolCall[] = lastChange === '' ? [] : [{ argv: ['chage', '--lastday', lastChange, user] }]
  return {
    async perform(target) {
      await changeAccounts(target, {
        tools: [{ argv: ['chpasswd', '--encrypted'], input: `${user}:${hash}\n` }, ...day],
        edit: async (now) => restorePassword(now, user, hash, lastChange),
      })
      return undefined
    },
  }
}
