import { Secret } from '@muster/protocol/secret.ts'
import { ApplyError } from '../apply-error.ts'
import { type Entry, type FileContent, type FileEntry, parentOf } from '../entry.ts'
import { type Machine, missingParents, resolveOn } from '../machine.ts'
import { isOpenToOthers } from '../open-to-others.ts'
import type { WarningCode } from '../warning-codes.ts'
import { compareAttributes, pathWithId } from './attributes.ts'
import { AS_WANTED, type Finding, type ResourceHandler, type ResourceOf } from './handler.ts'

/** Largest file that is copied within the machine. */
const MAX_COPIED_BYTES = 1024 * 1024

/**
 * A whole file: content, mode and owner. A link at its path is followed inside the machine, unless others could have put
 * it there or the file is for a user: then the file takes the place of the link, and what that leads to stays.
 */
export const fileHandler: ResourceHandler<'file'> = {
  kind: 'file',
  async inspect(want, machine) {
    const followLast = (want.owner.user ?? 'root') === 'root'
    const path = await resolveOn(machine, await pathWithId(machine, want), { followLast })
    const entry = await machine.tree.entry(path)
    if (isInTheWay(entry) && (await isOpenToOthers(machine.tree, parentOf(path)))) {
      return leftOut('path-taken', `${path} was not made: somebody has put something else there`)
    }
    const present = entry?.type === 'link' ? undefined : requireFile(entry, path)
    const content = await contentOf(want.content, machine)
    if (content instanceof ApplyError) return leftOut('source-missing', `${path} was not made: ${content.message}`)
    const attributes = await compareAttributes(machine, present, want)
    const isSame = present !== undefined && !present.isForeign && (await hasContent(machine, path, present, content))
    const notes = [...notesOn(entry, isSame), ...attributes.notes]
    const { owner, notDone } = attributes
    if (isSame && !attributes.differs) return { ...AS_WANTED, notDone }
    const finding = { action: entry === undefined ? 'create' : 'update', notes, notDone } as const
    // The previous owner may still have the file open: a new owner gets a new file.
    const isKept = isSame && (owner === undefined || owner.uid === present.uid)
    const mutation = isKept
      ? ({ do: 'attributes', path, mode: want.mode, owner } as const)
      : ({ do: 'write', path, content, mode: want.mode, owner } as const)
    return {
      ...finding,
      async perform(target) {
        await target.change([...(await missingParents(target, path)), mutation])
        return undefined
      },
    } satisfies Finding
  },
}

/** In a shared directory anybody could stop a whole context with a directory or pipe: there only the file is left out. */
function isInTheWay(entry: Entry | undefined): boolean {
  return entry?.type === 'directory' || entry?.type === 'other'
}

function leftOut(code: WarningCode, message: string): Finding {
  return { ...AS_WANTED, warnings: [{ code, message }] }
}

/** @returns an error where the file to copy is not there, or is not to be trusted */
async function contentOf(content: ResourceOf<'file'>['content'], machine: Machine): Promise<Uint8Array | ApplyError> {
  if (content instanceof Secret) return new TextEncoder().encode(content.reveal())
  if (!('copyOf' in content)) return content
  const { copyOf } = content
  try {
    const source = await readPresent(machine, await resolveOn(machine, copyOf), MAX_COPIED_BYTES)
    return source?.content ?? new ApplyError('write-failed', `there is no ${copyOf}`)
  } catch (error) {
    if (error instanceof ApplyError) return error
    throw error
  }
}

/** The file that is there, if any. @throws {ApplyError} wrong-type when something else is */
export function requireFile(entry: Entry | undefined, path: string): FileEntry | undefined {
  if (entry === undefined || entry.type === 'file') return entry
  throw new ApplyError('wrong-type', `${path} is a ${entry.type === 'other' ? 'device, socket or pipe' : entry.type}`, {
    hint: `Move ${path} away on the machine, or let the context name another path.`,
    details: { path },
  })
}

/**
 * Content, mode and owner of the file whose lines are to be changed, or undefined where there is none.
 *
 * @throws {ApplyError} wrong-type - something else is there, or a file that may be anybody's
 */
export async function readPresent(machine: Machine, path: string, limit: number): Promise<FileContent | undefined> {
  if (requireFile(await machine.tree.entry(path), path) === undefined) return undefined
  const present = await machine.tree.file(path, limit)
  if (!present.entry.isForeign) return present
  throw new ApplyError('wrong-type', `${path} has a second name, and lies where others may write`, {
    hint: `Put a copy of its own in the place of ${path} on the machine.`,
    details: { path },
  })
}

function notesOn(entry: Entry | undefined, isSame: boolean): readonly string[] {
  if (entry === undefined || isSame) return []
  return [entry.type === 'link' ? `takes the place of a link to ${entry.target}` : 'other content']
}

async function hasContent(machine: Machine, path: string, present: FileEntry, content: Uint8Array): Promise<boolean> {
  if (present.size !== content.byteLength) return false
  return Buffer.from(await machine.tree.content(path, content.byteLength)).equals(content)
}
