import type { ImageTree } from './image-tree.ts'
import { isUnmodified, type ManifestEntry } from './manifest.ts'
import { readText, withoutText } from './plan-steps.ts'

/** Result of removing an entry. `kept`: it was modified after the install. `gone`: it was already missing. */
export type Removal = 'removed' | 'kept' | 'gone'

/** Removes an installed item if it is unmodified, or regardless if `isForced` is set. */
export async function removeEntry(tree: ImageTree, entry: ManifestEntry, isForced: boolean): Promise<Removal> {
  const { path } = entry
  const present = await tree.entry(path)
  if (present === undefined) return 'gone'
  switch (entry.kind) {
    case 'text':
      return removeText(tree, entry)
    case 'directory':
      return (await tree.remove(path)) ? 'removed' : 'kept'
    case 'link':
      return removeIfOurs(tree, path, isForced || (present.kind === 'link' && present.target === entry.target))
    case 'file':
      if (present.kind !== 'file') return removeIfOurs(tree, path, isForced)
      return removeIfOurs(tree, path, isForced || isUnmodified(entry, await tree.digest(path)))
  }
}

async function removeIfOurs(tree: ImageTree, path: string, isOurs: boolean): Promise<Removal> {
  return isOurs && (await tree.remove(path)) ? 'removed' : 'kept'
}

async function removeText(tree: ImageTree, entry: Extract<ManifestEntry, { kind: 'text' }>): Promise<Removal> {
  const present = await readText(tree, entry.path)
  if (present === undefined) return 'gone'
  const rest = withoutText(present.text, entry)
  if (rest === '' && entry.madeFile) return removeIfOurs(tree, entry.path, true)
  const cut = rest === present.text ? withoutLines(present.text, entry.text) : rest
  if (cut === present.text) return 'gone'
  await tree.write(entry.path, new TextEncoder().encode(cut), present.mode)
  return 'removed'
}

/** Removes our lines individually, for files where other text was appended after them. */
function withoutLines(text: string, ours: string): string {
  const lines = new Set(ours.split('\n').filter((line) => line !== ''))
  return text
    .split('\n')
    .filter((line) => !lines.has(line))
    .join('\n')
}
