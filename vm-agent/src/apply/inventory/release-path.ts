import { formatSavedFile } from '@muster/contexts/resources/change.ts'
import type { Entry, Mutation } from '../filesystem/entry.ts'
import { withoutKey } from '../handlers/ssh-key.ts'
import { givenOwner, type TargetMachine } from '../machine.ts'
import { saveCopy, savedPathOf } from '../state/saved-files.ts'
import { fingerprintEntry, NOTHING_THERE } from './fingerprint-entry.ts'
import { digestGrantees, findLinkTarget, listsGrants, revertLines, stillGrantedError } from './grants.ts'
import type { EntryTrace, LinesTrace, ManagedResource } from './inventory.ts'
import type { Release } from './release.ts'
import { bytesOf, textOf } from './stored-content.ts'

const MAX_LINES_BYTES = 4 * 1024 * 1024

const GRANTS_ACCESS =
  /^\/etc\/(?:sudoers|doas\.|polkit-1\/|pam\.d\/|ssh\/sshd_config|cron|rc\.local|init\.d\/|exports)|\/systemd\/(?:system|user)\/|\/authorized_keys2?$/

/** Whether a file lets someone log in or become root, or starts programs. An edit must not make it permanent. */
export function grantsAccess(path: string): boolean {
  return GRANTS_ACCESS.test(path)
}

/**
 * Removes an entry that a context created and restores the previous one. An entry that was modified since is kept,
 * unless it grants access. A file that is not as the agent wrote it is saved first.
 * @throws {ApplyError} wrong-type - a file of keys or rules is still in effect behind a link
 */
export async function releaseEntry(
  trace: EntryTrace,
  kind: ManagedResource['kind'],
  machine: TargetMachine,
): Promise<Release> {
  const { path } = trace
  const linked = await findLinkTarget(machine, path)
  if (linked !== undefined && kind !== 'link') return releaseLinkedFile(trace, kind, linked, machine)
  const now = await fingerprintEntry(machine, path, kind)
  if (now === NOTHING_THERE) return {}
  const entry = await machine.tree.entry(path)
  const isFile = entry?.type === 'file' && entry.isForeign !== true
  if (now !== trace.after && !isFile && listsGrants(path)) return releaseLinkedFile(trace, kind, path, machine)
  if (now !== trace.after && !(isFile && grantsAccess(path))) return { stays: `${path} was modified after the apply` }
  const isFull = entry?.type === 'directory' && (await machine.tree.names(path)).length > 0
  if (trace.before === null && isFull) return { stays: `${path} contains other files` }
  const packaged = trace.before === null && isFile ? await findPackagedVersion(path, machine) : undefined
  const mutation = packaged ?? restoreMutation(trace, trace.before, machine)
  const lost = trace.content === 'too-large' ? 'was too large to save' : 'is no longer in the state directory'
  if (mutation === undefined) return { stays: `the original ${path} ${lost}` }
  if (!isFile || kind === 'swap' || now === trace.written) return { perform: (target) => change(target, mutation) }
  return saveAndChange(machine, mutation, now === trace.after ? 'current' : 'edited')
}

/** A file behind a link is the context's as long as it lets in anyone whom the context's file did. */
async function releaseLinkedFile(
  { path, after, grantees = [] }: EntryTrace,
  kind: ManagedResource['kind'],
  linked: string,
  machine: TargetMachine,
): Promise<Release> {
  const { tree, inventory } = machine
  const text = (await tree.entry(linked))?.type === 'file' ? textOf(await tree.content(linked, MAX_LINES_BYTES)) : ''
  const isGranted = digestGrantees(path, text, inventory).some((grantee) => grantees.includes(grantee))
  if (isGranted || (await fingerprintEntry(machine, linked, kind)) === after) throw stillGrantedError(path, linked)
  return { stays: `${path} now leads to another file; check which access that file grants` }
}

/**
 * A package that found a context's file where its own belongs has left its version beside it. The package stays
 * installed, so it gets that version instead of none. @see dpkg(1), ucf(1), and rpm's `%config(noreplace)`
 */
async function findPackagedVersion(path: string, machine: TargetMachine): Promise<Mutation | undefined> {
  if (!path.startsWith('/etc/')) return undefined
  for (const suffix of ['dpkg-dist', 'ucf-dist', 'rpmnew']) {
    const entry = await machine.tree.entry(`${path}.${suffix}`)
    if (entry?.type !== 'file' || entry.isForeign === true || entry.size > MAX_LINES_BYTES) continue
    const content = await machine.tree.content(`${path}.${suffix}`, MAX_LINES_BYTES)
    return { do: 'write', path, content, mode: entry.mode, owner: givenOwner(machine, entry) }
  }
  return undefined
}

function restoreMutation(
  { path, content }: EntryTrace,
  before: Entry | null,
  machine: TargetMachine,
): Mutation | undefined {
  if (before === null || before.type === 'other') return { do: 'remove', path }
  const owner = givenOwner(machine, before)
  if (before.type === 'link') return { do: 'link', path, target: before.target, owner }
  const { mode, mtimeMs } = before
  if (before.type === 'directory' || content === null) return { do: 'attributes', path, mode, owner }
  const bytes = machine.inventory.kept(content)
  return bytes === undefined ? undefined : { do: 'write', path, content: bytes, mode, owner, mtimeMs }
}

/**
 * Removes a context's lines from a file and restores the lines they replaced. All other lines are kept.
 * @param key - an ssh key that is removed even if its line has been edited or repeated
 * @throws {ApplyError} wrong-type - a key or a rule is still in effect behind a link
 */
export async function releaseLines(trace: LinesTrace, machine: TargetMachine, key?: string): Promise<Release> {
  const { tree, inventory } = machine
  const { path, change: made } = trace
  const linked = await findLinkTarget(machine, path)
  const entry = await tree.entry(linked ?? path)
  if (entry === undefined) return {}
  // Padding a file must not preserve a key. Reading it fails, so the key stays in the inventory.
  if (entry.type !== 'file' || (entry.size > MAX_LINES_BYTES && !listsGrants(path)))
    return { stays: `${path} has been replaced by something else` }
  const { entry: present, content } = await tree.file(linked ?? path, MAX_LINES_BYTES)
  if (present.isForeign && !listsGrants(path))
    return { stays: `${path} has multiple hard links and may be someone else's file` }
  const before = textOf(content)
  const reverted = revertLines(before, trace, inventory)
  const isNewKey = key !== undefined && made.ranges.every(({ removed }) => removed.length === 0)
  const text = isNewKey ? withoutKey(reverted.text, key) : reverted.text
  const stays = reverted.isWhole || isNewKey ? {} : { stays: `lines of ${path} were modified after the apply` }
  if (text === before) return stays
  if (linked !== undefined || present.isForeign) throw stillGrantedError(path, linked ?? path)
  const owner = givenOwner(machine, present)
  const mutation: Mutation =
    text === '' && inventory.parents.has(path)
      ? { do: 'remove', path }
      : { do: 'write', path, content: bytesOf(text), mode: present.mode, owner }
  if (reverted.dropsEdits === true) return saveAndChange(machine, mutation, 'edited')
  return { ...stays, perform: (target) => change(target, mutation) }
}

async function saveAndChange(
  machine: TargetMachine,
  mutation: Mutation,
  state: 'current' | 'edited',
): Promise<Release> {
  return {
    note: formatSavedFile(state, await savedPathOf(machine.setting, mutation.path)),
    async perform(target) {
      if (!target.isPreview) await saveCopy(target.setting, mutation.path)
      return change(target, mutation)
    },
  }
}

async function change(machine: TargetMachine, mutation: Mutation): Promise<undefined> {
  await machine.change([mutation])
}

/** Removes implicitly created parent directories that are empty and no longer needed. */
export async function removeEmptyParents(machine: TargetMachine): Promise<void> {
  const { parents, resources } = machine.inventory
  const named = [...resources.values()].flatMap(({ traces }) =>
    traces.flatMap((one) => ('path' in one ? one.path : [])),
  )
  for (const path of [...parents].toSorted((left, right) => right.length - left.length)) {
    const entry = await machine.tree.entry(path)
    const isEmpty = entry?.type === 'directory' && (await machine.tree.names(path)).length === 0
    if (isEmpty) await machine.change([{ do: 'remove', path }])
    const isNeeded = named.includes(path) || [...named, ...parents].some((other) => other.startsWith(`${path}/`))
    if (entry === undefined || isEmpty || !isNeeded) parents.delete(path)
  }
}
