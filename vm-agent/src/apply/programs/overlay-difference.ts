import { lstatSync, readdirSync } from 'node:fs'
import { copyFile, readFile } from 'node:fs/promises'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { readEntry } from '../filesystem/disk-tree.ts'
import { childOf, type Entry, type Mutation } from '../filesystem/entry.ts'

/** The directories of an overlay after a program ran in it. */
export interface OverlaySides {
  /** The changed entries, with whiteouts. */
  readonly upper: string
  /** The tree as the programs saw it. */
  readonly merged: string
  /** Host path of the unchanged tree. */
  readonly lower: string
  /** Canonical paths to exclude, along with everything under them. */
  readonly ignored: ReadonlySet<string>
}

/** The changes that make the tree equal to what the programs saw. */
export interface OverlayDifference {
  readonly mutations: readonly Mutation[]
  /** Paths that are not copied: devices, sockets, pipes, and names that are not UTF-8. */
  readonly leftBehind: readonly string[]
}

/**
 * Computes the changes made in an overlay. An opaque directory (removed and recreated) is detected by comparing the
 * merged and lower views, so no extended attributes are needed.
 */
export async function readOverlayDifference(sides: OverlaySides): Promise<OverlayDifference> {
  const mutations: Mutation[] = []
  const leftBehind: string[] = []
  await compareDirectory(sides, '/', mutations, leftBehind)
  return { mutations, leftBehind }
}

async function compareDirectory(
  sides: OverlaySides,
  directory: string,
  mutations: Mutation[],
  leftBehind: string[],
): Promise<void> {
  const seen = new Set(readdirSync(sides.merged + directory))
  for (const name of namesIn(sides.lower + directory)) {
    const path = childOf(directory, name)
    if (!seen.has(name) && !sides.ignored.has(path)) mutations.push(...removals(sides.lower, path))
  }
  for (const name of readdirSync(sides.upper + directory)) {
    const path = childOf(directory, name)
    if (sides.ignored.has(path) || !seen.has(name)) continue
    if (name.includes('\ufffd')) leftBehind.push(path)
    else await compareEntry(sides, path, mutations, leftBehind)
  }
}

async function compareEntry(
  sides: OverlaySides,
  path: string,
  mutations: Mutation[],
  leftBehind: string[],
): Promise<void> {
  const before = entryAt(sides.lower + path)
  const after = readEntry(sides.upper + path)
  if (after.type === 'other') {
    leftBehind.push(path)
    return
  }
  if (before !== undefined && before.type !== after.type) mutations.push(...removals(sides.lower, path))
  const present = before?.type === after.type ? before : undefined
  if (after.type === 'directory') {
    const owner = { uid: after.uid, gid: after.gid }
    if (present === undefined) mutations.push({ do: 'directory', path, mode: after.mode, owner })
    else if (hasOtherAttributes(present, after)) mutations.push({ do: 'attributes', path, mode: after.mode, owner })
    await compareDirectory(sides, path, mutations, leftBehind)
    return
  }
  const mutation = await mutationFor(sides, path, present, after)
  if (mutation !== undefined) mutations.push(mutation)
}

async function mutationFor(
  sides: OverlaySides,
  path: string,
  before: Entry | undefined,
  after: Extract<Entry, { type: 'file' | 'link' }>,
): Promise<Mutation | undefined> {
  const owner = { uid: after.uid, gid: after.gid }
  if (after.type === 'link') {
    const isSame = before?.type === 'link' && before.target === after.target && !hasOtherAttributes(before, after)
    return isSame ? undefined : { do: 'link', path, target: after.target, owner }
  }
  const source = sides.upper + path
  if (before?.type === 'file' && (await isSameContent(sides.lower + path, source, before.size, after.size))) {
    return hasOtherAttributes(before, after) ? { do: 'attributes', path, mode: after.mode, owner } : undefined
  }
  const produce = (hostPath: string) => copyFile(source, hostPath)
  return { do: 'write', path, content: { size: after.size, produce }, mode: after.mode, owner, mtimeMs: after.mtimeMs }
}

function hasOtherAttributes(before: Entry, after: Entry): boolean {
  if (before.uid !== after.uid || before.gid !== after.gid) return true
  return before.type !== 'link' && after.type !== 'link' && before.mode !== after.mode
}

/**
 * Maximum size of files to compare. Larger ones that were opened for writing count as changed, since copying is cheaper
 * than comparing.
 */
const MAX_COMPARED_BYTES = 16 * 1024 * 1024

async function isSameContent(left: string, right: string, leftSize: number, rightSize: number): Promise<boolean> {
  if (leftSize !== rightSize || leftSize > MAX_COMPARED_BYTES) return false
  const [a, b] = await Promise.all([readFile(left), readFile(right)])
  return a.equals(b)
}

/** Returns the mutations that remove an entry recursively, children first. */
function removals(lower: string, path: string): readonly Mutation[] {
  const stats = lstatSync(lower + path)
  const below = stats.isDirectory() ? namesIn(lower + path).flatMap((name) => removals(lower, childOf(path, name))) : []
  return [...below, { do: 'remove', path }]
}

function entryAt(hostPath: string): Entry | undefined {
  try {
    return readEntry(hostPath)
  } catch (error) {
    if (['ENOENT', 'ENOTDIR'].includes(systemCode(error) ?? '')) return undefined
    throw error
  }
}

function namesIn(hostPath: string): readonly string[] {
  try {
    return lstatSync(hostPath).isDirectory() ? readdirSync(hostPath) : []
  } catch (error) {
    if (['ENOENT', 'ENOTDIR'].includes(systemCode(error) ?? '')) return []
    throw error
  }
}
