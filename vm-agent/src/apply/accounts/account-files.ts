import type { Mutation, Owner, TreeReader } from '../filesystem/entry.ts'
import { resolveInRoot } from '../filesystem/resolve-in-root.ts'
import { entriesOf, entryOf } from './account-lines.ts'
import { decodeLoginDefs, type LoginDefs } from './login-defs.ts'

/** Names of the account files in `/etc`. */
export const ACCOUNT_FILE_NAMES = ['passwd', 'shadow', 'group', 'gshadow', 'subuid', 'subgid'] as const
/** Name of an account file. */
export type AccountFileName = (typeof ACCOUNT_FILE_NAMES)[number]

/** Contents of the account files; undefined for a file that does not exist. */
export type AccountFiles = Readonly<Record<AccountFileName, string | undefined>>

/** An entry of the passwd file. */
export interface Account extends Owner {
  readonly name: string
  readonly home: string
  readonly shell: string
}

/** Maximum size of an account file, enough for about 100,000 accounts. */
const MAX_BYTES = 16 * 1024 * 1024
const MAX_DEFS_BYTES = 256 * 1024

/** Reads the account files of a tree as Latin-1, which preserves the bytes of any encoding. */
export async function readAccountFiles(tree: TreeReader): Promise<AccountFiles> {
  const texts = await Promise.all(ACCOUNT_FILE_NAMES.map((name) => readText(tree, `/etc/${name}`, MAX_BYTES)))
  const [passwd, shadow, group, gshadow, subuid, subgid] = texts
  return { passwd, shadow, group, gshadow, subuid, subgid }
}

/** Reads the tree's defaults for new accounts. */
export async function readLoginDefs(tree: TreeReader): Promise<LoginDefs> {
  const defs = await readText(tree, '/etc/login.defs', MAX_DEFS_BYTES)
  const useradd = await readText(tree, '/etc/default/useradd', MAX_DEFS_BYTES)
  return decodeLoginDefs(defs ?? '', useradd ?? '')
}

/** Finds an account by name. */
export function findAccount(files: AccountFiles, name: string): Account | undefined {
  const fields = entryOf(files.passwd ?? '', name)
  if (fields === undefined) return undefined
  return { name, uid: Number(fields[2]), gid: Number(fields[3]), home: fields[5] ?? '/', shell: fields[6] ?? '' }
}

/** Whether an account belongs to a person, rather than to the system or a package. */
export function isPerson({ uid }: Account): boolean {
  return uid >= 1000 && uid !== 65_534
}

/** Returns an account's GECOS field. */
export function commentOf(files: AccountFiles, name: string): string {
  return Buffer.from(entryOf(files.passwd ?? '', name)?.[4] ?? '', 'latin1').toString()
}

/** Finds a group's ID by name. */
export function findGroupId(files: AccountFiles, name: string): number | undefined {
  const id = entryOf(files.group ?? '', name)?.[2]
  return id === undefined ? undefined : Number(id)
}

/** Finds the name of the account or group that has this ID. */
export function findNameOfId(files: AccountFiles, file: 'passwd' | 'group', id: number): string | undefined {
  return entriesOf(files[file] ?? '').find((fields) => fields[2] === `${id}`)?.[0]
}

/** Returns the writes that turn `before` into `after`. Unchanged files are skipped. */
export async function accountMutations(
  tree: TreeReader,
  before: AccountFiles,
  after: AccountFiles,
  canOwn: boolean,
): Promise<readonly Mutation[]> {
  const mutations: Mutation[] = []
  for (const name of ACCOUNT_FILE_NAMES) {
    const text = after[name]
    if (text === undefined || text === before[name]) continue
    const path = await resolveInRoot(tree, `/etc/${name}`)
    const present = await tree.entry(path)
    const isSecret = name === 'shadow' || name === 'gshadow'
    const owner = canOwn ? ownerOf(present) : undefined
    const mode = present?.type === 'file' ? present.mode : isSecret ? 0o600 : 0o644
    mutations.push({ do: 'write', path, content: new Uint8Array(Buffer.from(text, 'latin1')), mode, owner })
  }
  return mutations
}

function ownerOf(entry: Owner | undefined): Owner {
  return entry === undefined ? { uid: 0, gid: 0 } : { uid: entry.uid, gid: entry.gid }
}

async function readText(tree: TreeReader, path: string, limit: number): Promise<string | undefined> {
  const canonical = await resolveInRoot(tree, path)
  if ((await tree.entry(canonical))?.type !== 'file') return undefined
  return Buffer.from(await tree.content(canonical, limit)).toString('latin1')
}
