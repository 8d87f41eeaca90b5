import { addAccount, daysSinceEpoch, passwordHashOf, setShellAndGroup } from '../accounts/account-edits.ts'
import {
  type Account,
  type AccountFiles,
  findAccount,
  findGroupId,
  readAccountFiles,
  readLoginDefs,
} from '../accounts/account-files.ts'
import { entryOf } from '../accounts/account-lines.ts'
import { hasLockedPassword, unlockAccount } from '../accounts/account-locks.ts'
import { changeAccounts } from '../accounts/change-accounts.ts'
import { joinGroup, membersOf } from '../accounts/group-members.ts'
import { homeMutations, regroupMutations } from '../accounts/home-directory.ts'
import type { LoginDefs } from '../accounts/login-defs.ts'
import { ApplyError } from '../apply-error.ts'
import type { Mutation } from '../filesystem/entry.ts'
import { lockedAccount } from '../inventory/inventory-draft.ts'
import { type Machine, resolveOn, type ToolCall } from '../machine.ts'
import { type Finding, type ResourceHandler, type ResourceOf, UP_TO_DATE } from './handler.ts'

type User = ResourceOf<'user'>

/** Manages an account's shell, primary group and memberships. An existing account keeps its ID and home. */
export const userHandler: ResourceHandler<'user'> = {
  kind: 'user',
  async inspect(desired, machine) {
    const files = await readAccountFiles(machine.tree)
    const present = findAccount(files, desired.name)
    return present === undefined ? create(desired, files, machine) : update(desired, files, { present, machine })
  },
}

async function create(desired: User, files: AccountFiles, machine: Machine): Promise<Finding> {
  const defs = await readLoginDefs(machine.tree)
  const home = `${defs.homeBase}/${desired.name}`
  const desiredGroups = [...new Set([...desired.groupsWhenCreated, ...desired.groups])].filter(
    (name) => name !== desired.name,
  )
  const absent = desiredGroups.filter((name) => findGroupId(files, name) === undefined)
  const joined = desiredGroups.filter((name) => !absent.includes(name))
  const notes = absent.length > 0 ? [`skipped groups that do not exist: ${absent.join(', ')}`] : []
  const notDone = machine.setting.isRoot
    ? []
    : [{ reason: `only root can change the owner of ${home} to ${desired.name}`, needsRoot: true }]
  return {
    action: 'create',
    notes,
    notDone,
    async perform(target) {
      await changeAccounts(target, {
        tools: creationTools(desired, files, joined, home),
        paths: [home, `${defs.mailDirectory}/${desired.name}`],
        edit: async (present) => addTo(present, defs, desired, joined, home, target),
        further: (after) => newHome(target, defs, desired, after, home),
      })
      return undefined
    },
  }
}

function creationTools(
  desired: User,
  files: AccountFiles,
  joined: readonly string[],
  home: string,
): readonly ToolCall[] {
  const ownGroup = findGroupId(files, desired.name) === undefined ? ['--user-group'] : ['--gid', desired.name]
  const tools: ToolCall[] = [
    { argv: ['useradd', '--create-home', '--home-dir', home, '--shell', desired.shell, ...ownGroup, desired.name] },
  ]
  if (desired.group !== desired.name) tools.push({ argv: ['usermod', '--gid', desired.group, desired.name] })
  if (joined.length > 0) tools.push({ argv: ['usermod', '--append', '--groups', joined.join(','), desired.name] })
  return tools
}

async function addTo(
  files: AccountFiles,
  defs: LoginDefs,
  desired: User,
  joined: readonly string[],
  home: string,
  machine: Machine,
): Promise<AccountFiles> {
  const today = daysSinceEpoch(machine.setting.clock)
  const group = findGroupId(files, desired.name) === undefined ? undefined : desired.name
  const added = addAccount(files, defs, { name: desired.name, home, shell: desired.shell, group, today })
  const placed = setShellAndGroup(added, desired.name, desired.shell, requireGroup(added, desired.group))
  return joined.reduce((result, name) => joinGroup(result, desired.name, name), placed)
}

async function newHome(
  machine: Machine,
  defs: LoginDefs,
  desired: User,
  files: AccountFiles,
  home: string,
): Promise<readonly Mutation[]> {
  const account = findAccount(files, desired.name)
  if (account === undefined) return []
  return homeMutations(machine, {
    defs,
    path: await resolveOn(machine, home),
    account,
    mailGroup: findGroupId(files, 'mail'),
  })
}

function update(
  desired: User,
  files: AccountFiles,
  { present, machine }: { readonly present: Account; readonly machine: Machine },
): Finding {
  const gid = requireGroup(files, desired.group)
  // An account that an earlier context created and a later one locked is treated as new.
  const isLocked = lockedAccount(machine.inventory, desired.name) !== undefined
  const desiredGroups = isLocked ? [...new Set([...desired.groupsWhenCreated, ...desired.groups])] : desired.groups
  const missing = desiredGroups.filter((name) => {
    const fields = entryOf(files.group ?? '', name)
    return fields !== undefined && name !== desired.name && !membersOf(fields).includes(desired.name)
  })
  const notes: string[] = []
  if (present.shell !== desired.shell) notes.push(`shell ${present.shell}`)
  if (present.gid !== gid) notes.push(`primary group ${present.gid}`)
  if (missing.length > 0) notes.push(`not yet in ${missing.join(', ')}`)
  if (isLocked) notes.push('is currently locked')
  if (notes.length === 0) return UP_TO_DATE
  const membership = missing.length > 0 ? ['--append', '--groups', missing.join(',')] : []
  const unlocking = isLocked
    ? ['--expiredate', '', ...(hasLockedPassword(passwordHashOf(files, desired.name)) ? ['--unlock'] : [])]
    : []
  return {
    action: 'update',
    notes,
    async perform(target) {
      await changeAccounts(target, {
        tools: [
          {
            argv: [
              'usermod',
              '--shell',
              desired.shell,
              '--gid',
              desired.group,
              ...membership,
              ...unlocking,
              desired.name,
            ],
          },
        ],
        edit: async (now) =>
          missing.reduce(
            (result, name) => joinGroup(result, desired.name, name),
            setShellAndGroup(isLocked ? unlockAccount(now, desired.name) : now, desired.name, desired.shell, gid),
          ),
        further: () => regroupMutations(target, present, gid),
      })
      return undefined
    },
  }
}

function requireGroup(files: AccountFiles, name: string): number {
  const id = findGroupId(files, name)
  if (id !== undefined) return id
  throw new ApplyError('unknown-account', `group ${name} does not exist on this machine`, {
    hint: `Define the group ${name} in the context before its members.`,
  })
}
