import { takeOut } from '@muster/contexts/resources/text-change.ts'
import type { Entry, Mutation } from '../entry.ts'
import { givenOwner, type Machine } from '../machine.ts'
import type { EntryTrace, LinesTrace, MadeResource } from './machine-memory.ts'
import { NOTHING_THERE, recognize } from './recognize.ts'
import type { Release } from './release.ts'
import { bytesOf, textOf } from './remember-change.ts'

const MAX_LINES_BYTES = 4 * 1024 * 1024

/** Removes the entry that a context has made and restores the previous one; later changes by others stay. */
export async function releaseEntry(trace: EntryTrace, kind: MadeResource['kind'], machine: Machine): Promise<Release> {
  const { path } = trace
  const now = await recognize(machine, path, kind)
  if (now === NOTHING_THERE) return {}
  if (now !== trace.after) return { stays: `${path} was changed by somebody else since` }
  const isFull = (await machine.tree.entry(path))?.type === 'directory' && (await machine.tree.names(path)).length > 0
  if (trace.before === null && isFull) return { stays: `${path} holds files of others` }
  const mutation = wayBack(trace, trace.before, machine)
  if (mutation === undefined) return { stays: `what ${path} was before could not be kept, as it was too large` }
  return { perform: (target) => change(target, mutation) }
}

function wayBack({ path, content }: EntryTrace, before: Entry | null, machine: Machine): Mutation | undefined {
  if (before === null || before.type === 'other') return { do: 'remove', path }
  const owner = givenOwner(machine, before)
  if (before.type === 'link') return { do: 'link', path, target: before.target, owner }
  const { mode, mtimeMs } = before
  if (before.type === 'directory' || content === null) return { do: 'attributes', path, mode, owner }
  const bytes = machine.memory.kept(content)
  return bytes === undefined ? undefined : { do: 'write', path, content: bytes, mode, owner, mtimeMs }
}

/** Lines of a context go, and those that they had replaced come back; all others stay. */
export async function releaseLines({ path, change: made }: LinesTrace, machine: Machine): Promise<Release> {
  const { tree, memory } = machine
  const entry = await tree.entry(path)
  if (entry === undefined) return {}
  if (entry.type !== 'file' || entry.size > MAX_LINES_BYTES) return { stays: `${path} is something else by now` }
  const { entry: present, content } = await tree.file(path, MAX_LINES_BYTES)
  if (present.isForeign) return { stays: `${path} has a second name, and may be a file of somebody else` }
  const before = textOf(content)
  const { text, isWhole } = takeOut(before, made, memory.markLine)
  const stays = isWhole ? {} : { stays: `lines of ${path} were changed by somebody else since` }
  if (text === before) return stays
  const owner = givenOwner(machine, present)
  const mutation: Mutation =
    text === '' && memory.parents.has(path)
      ? { do: 'remove', path }
      : { do: 'write', path, content: bytesOf(text), mode: present.mode, owner }
  return { ...stays, perform: (target) => change(target, mutation) }
}

async function change(machine: Machine, mutation: Mutation): Promise<undefined> {
  await machine.change([mutation])
}

/** Removes what earlier contexts have made on the way and nobody needs any more; what is not empty stays. */
export async function removeEmptyParents(machine: Machine): Promise<void> {
  const { parents, resources } = machine.memory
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
