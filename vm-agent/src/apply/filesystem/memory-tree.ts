import { ApplyError } from '../apply-error.ts'
import { type Entry, type FileContent, type Mutation, nameOf, parentOf, type TreeReader } from './entry.ts'

/** A tree that can be changed in memory. */
export interface MemoryTree extends TreeReader {
  change(mutations: readonly Mutation[]): Promise<void>
}

interface Node {
  readonly entry: Entry
  readonly content: Uint8Array | undefined
}

/**
 * Overlays in-memory changes on a tree, so that a dry run takes the same steps as a real apply. For example, a file can
 * be owned by a user that an earlier step creates.
 */
export function createMemoryTree(below: TreeReader): MemoryTree {
  /** Differences from the underlying tree; `undefined` marks a removed entry. */
  const nodes = new Map<string, Node | undefined>()

  async function entry(path: string): Promise<Entry | undefined> {
    if (nodes.has(path)) return nodes.get(path)?.entry
    return hasNewAncestor(path) ? undefined : below.entry(path)
  }

  /** Whether an ancestor was removed or created here, which hides the underlying tree. */
  function hasNewAncestor(path: string): boolean {
    for (let parent = parentOf(path); parent !== '/'; parent = parentOf(parent)) {
      if (nodes.has(parent) && !isSeenThrough.has(parent)) return true
    }
    return false
  }

  /** Directories that exist in the underlying tree and only had their attributes changed. */
  const isSeenThrough = new Set<string>()

  async function changeOne(mutation: Mutation): Promise<void> {
    const { path } = mutation
    const before = await entry(path)
    if (mutation.do === 'remove') {
      nodes.set(path, undefined)
      isSeenThrough.delete(path)
      return
    }
    if (mutation.do === 'attributes') {
      if (before === undefined) return
      if (before.type === 'directory' && !nodes.has(path)) isSeenThrough.add(path)
      nodes.set(path, { entry: withAttributes(before, mutation), content: nodes.get(path)?.content })
      return
    }
    nodes.set(path, nodeOf(mutation))
  }

  async function file(path: string, limit: number): Promise<FileContent> {
    const node = nodes.get(path)
    if (node?.content === undefined || node.entry.type !== 'file') return below.file(path, limit)
    if (node.content.byteLength > limit) throw new ApplyError('too-large', `${path} exceeds ${limit} bytes`)
    return { entry: node.entry, content: node.content }
  }

  return {
    entry,
    file,
    content: async (path, limit) => (await file(path, limit)).content,
    async names(path) {
      const isHidden = (nodes.has(path) && !isSeenThrough.has(path)) || hasNewAncestor(path)
      const names = new Set(isHidden ? [] : await below.names(path))
      for (const [key, node] of nodes) {
        if (key === '/' || parentOf(key) !== path) continue
        if (node === undefined) names.delete(nameOf(key))
        else names.add(nameOf(key))
      }
      return [...names].sort()
    },
    async change(mutations) {
      for (const mutation of mutations) await changeOne(mutation)
    },
  }
}

function withAttributes(entry: Entry, mutation: Extract<Mutation, { do: 'attributes' }>): Entry {
  const owner = mutation.owner ?? { uid: entry.uid, gid: entry.gid }
  return entry.type === 'link' ? { ...entry, ...owner } : { ...entry, ...owner, mode: mutation.mode }
}

function nodeOf(mutation: Extract<Mutation, { do: 'write' | 'directory' | 'link' }>): Node {
  const owner = mutation.owner ?? { uid: process.geteuid?.() ?? 0, gid: process.getegid?.() ?? 0 }
  switch (mutation.do) {
    case 'write': {
      const content = mutation.content instanceof Uint8Array ? mutation.content : new Uint8Array()
      const size = mutation.content instanceof Uint8Array ? content.byteLength : mutation.content.size
      return { entry: { type: 'file', mode: mutation.mode, size, mtimeMs: mutation.mtimeMs ?? 0, ...owner }, content }
    }
    case 'directory':
      return { entry: { type: 'directory', mode: mutation.mode, mtimeMs: 0, ...owner }, content: undefined }
    case 'link':
      return { entry: { type: 'link', target: mutation.target, ...owner }, content: undefined }
  }
}
