import { readFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import {
  ACCOUNT_FILE_NAMES,
  type Account,
  type AccountFiles,
  findAccount,
  findNameOfId,
  readAccountFiles,
} from '../accounts/account-files.ts'
import { lockAccount } from '../accounts/account-locks.ts'
import { createDiskTree } from '../filesystem/disk-tree.ts'
import { readOptionalText } from '../filesystem/read-text.ts'
import { resolveInRoot } from '../filesystem/resolve-in-root.ts'
import { writeStateText } from '../state/state-text.ts'
import type { AccountNames, JournalRecord } from './journal-record.ts'

const MAX_BYTES = 64 * 1024 * 1024

/** The account files, and which names each of them lists. */
const FILES: ReadonlyMap<string, keyof AccountNames> = new Map([
  ['/etc/passwd', 'users'],
  ['/etc/shadow', 'users'],
  ['/etc/group', 'groups'],
  ['/etc/gshadow', 'groups'],
])

/** Reads the names of a machine's users and groups. */
export async function readAccountNames(root: string): Promise<AccountNames> {
  const namesIn = async (path: string) => (await readLines(root, path)).map(nameOf)
  return { users: await namesIn('/etc/passwd'), groups: await namesIn('/etc/group') }
}

/**
 * Adds the accounts that packages created to the saved copies of the account files, so that restoring those keeps them.
 * The packages stay, with files that their accounts own, and dpkg stops working if such an account disappears.
 * @param before - the accounts before the packages were installed
 * @param earlier - the records before that installation, which are undone next
 */
export async function keepPackageAccounts(
  { root, directory }: { readonly root: string; readonly directory: string },
  before: AccountNames,
  earlier: readonly JournalRecord[],
): Promise<void> {
  for (const [path, kind] of FILES) {
    const known = new Set(before[kind])
    const created = (await readLines(root, path)).filter((line) => !known.has(nameOf(line)))
    for (const copy of savedCopies(directory, path, earlier)) await addEntries(copy, created)
  }
}

/**
 * Adds the new account whose home stays to the saved copies of the account files, locked. Otherwise the next account
 * would get its ID, and with that its files.
 * @param home - canonical path of a directory that the undo has kept
 * @param earlier - the records before that directory was created, which are undone next
 * @returns the account; undefined if the directory is not the home of an account that this apply created
 */
export async function keepHomeOwner(
  { root, directory }: { readonly root: string; readonly directory: string },
  home: string,
  earlier: readonly JournalRecord[],
): Promise<Account | undefined> {
  const files = await readAccountFiles(createDiskTree(root))
  const account = await findHomeOwner(root, files, home)
  if (account === undefined) return undefined
  const locked = lockAccount(files, account.name)
  const group = findNameOfId(files, 'group', account.gid)
  for (const file of ACCOUNT_FILE_NAMES) {
    const names = file === 'group' || file === 'gshadow' ? [account.name, group] : [account.name]
    const entries = (locked[file] ?? '').split('\n').filter((line) => names.includes(nameOf(line)))
    for (const copy of savedCopies(directory, `/etc/${file}`, earlier)) await addEntries(copy, entries)
  }
  // An account that predates the apply has kept its own entry, which is not locked.
  const [shadow] = savedCopies(directory, '/etc/shadow', earlier)
  const entryIn = (text = '') => text.split('\n').find((line) => nameOf(line) === account.name)
  return shadow !== undefined && entryIn(await readFile(shadow, 'utf8')) === entryIn(locked.shadow)
    ? account
    : undefined
}

async function findHomeOwner(root: string, files: AccountFiles, home: string): Promise<Account | undefined> {
  for (const name of (await readAccountNames(root)).users.toReversed()) {
    const account = findAccount(files, name)
    // Other homes are not resolved, because they may be on a server that does not respond.
    if (account === undefined || basename(account.home) !== basename(home)) continue
    if ((await resolveInRoot(createDiskTree(root), account.home)) === home) return account
  }
  return undefined
}

/** Returns the host paths of a file's saved copies, oldest first. */
function savedCopies(directory: string, path: string, records: readonly JournalRecord[]): readonly string[] {
  return records.flatMap((record) =>
    record.type === 'intent' && record.path === path && record.blob !== null ? join(directory, record.blob) : [],
  )
}

/** Appends the entries whose names a saved account file lacks. */
async function addEntries(copy: string, entries: readonly string[]): Promise<void> {
  const saved = await readFile(copy)
  const names = new Set(saved.toString().split('\n').map(nameOf))
  const missing = entries.filter((line) => !names.has(nameOf(line)))
  const added = `${saved.length === 0 || saved.at(-1) === 0x0a ? '' : '\n'}${missing.join('\n')}\n`
  if (missing.length > 0) await writeStateText(copy, Buffer.concat([saved, Buffer.from(added)]))
}

async function readLines(root: string, path: string): Promise<readonly string[]> {
  const text = (await readOptionalText(createDiskTree(root), path, MAX_BYTES)) ?? ''
  return text.split('\n').filter((line) => line !== '')
}

function nameOf(line: string): string {
  return line.split(':', 1)[0] ?? ''
}
