import { type Account, findAccount, findNameOfId, isPerson, readAccountFiles } from '../accounts/account-files.ts'
import { ApplyError } from '../apply-error.ts'
import { type Mutation, nameOf } from '../filesystem/entry.ts'
import { givenOwner, missingParents, resolveOn, type TargetMachine } from '../machine.ts'

/** Maximum size of a file that is copied into a home. */
const MAX_BYTES = 16 * 1024 * 1024

/** Returns the account with this ID, unless it is a system account. */
export async function findPerson(uid: number, { tree }: TargetMachine): Promise<Account | undefined> {
  const files = await readAccountFiles(tree)
  const name = findNameOfId(files, 'passwd', uid)
  const account = name === undefined ? undefined : findAccount(files, name)
  return account !== undefined && isPerson(account) ? account : undefined
}

/**
 * Copies a person's file into her home before it is replaced, and leaves a note beside the file. She cannot read the
 * state directory, and beside the original the copy could be read as configuration.
 * @param path - canonical
 * @returns the copy's path; undefined if the file is not a person's, or her home cannot take it
 */
export async function copyForUser(machine: TargetMachine, path: string): Promise<string | undefined> {
  const { tree, inventory } = machine
  try {
    const { entry, content } = await tree.file(path, MAX_BYTES)
    const person = await findPerson(entry.uid, machine)
    if (person === undefined || entry.isForeign) return undefined
    const home = await resolveOn(machine, person.home)
    if ((await tree.entry(home))?.type !== 'directory') return undefined
    const folder = `${home}/muster-saved/${inventory.digestBytes(content).slice(0, 8)}`
    const copy = await resolveOn(machine, `${folder}/${nameOf(path)}`, { followLast: false })
    const note = `${path}.muster-note.txt`
    for (const target of [copy, note])
      if (![undefined, 'file'].includes((await tree.entry(target))?.type)) return undefined
    const ids = { uid: person.uid, gid: person.gid }
    const owner = givenOwner(machine, ids)
    const write = (target: string, bytes: Uint8Array): Mutation => {
      return { do: 'write', path: target, content: bytes, mode: 0o600, owner }
    }
    // It is a comment, in case a program reads every file in this folder.
    const text = `# This machine's owner has replaced ${JSON.stringify(nameOf(path))}. Your version is ${JSON.stringify(copy)}.\n`
    const parents = await missingParents(machine, copy, ids)
    await machine.change([...parents, write(copy, content), write(note, Buffer.from(text))])
    return copy
  } catch (error) {
    // What a user has put into her home must not stop the update. The state directory has a copy too.
    if (error instanceof ApplyError && ['wrong-type', 'too-large', 'link-loop', 'remote-mount'].includes(error.code))
      return undefined
    throw error
  }
}
