import { openImageTree, temporaryOf } from './image-tree.ts'
import { PATHS } from './layout.ts'
import { installedManifest } from './manifest.ts'
import { removeEntry } from './remove-entry.ts'

/** Options of an uninstall. */
export interface UninstallRequest {
  readonly root: string
  /** Also remove modified config files and the agent's state. */
  readonly isPurge: boolean
}

/** Result of an uninstall. */
export interface UninstallReport {
  readonly root: string
  readonly version: string
  readonly removed: readonly string[]
  /** Paths that were kept because they were modified or are not empty. */
  readonly kept: readonly string[]
}

/**
 * Removes all installed items that are unmodified. The manifest is removed last, so an interrupted uninstall can be
 * completed by running it again.
 *
 * @throws {ImageError} not-installed, unsafe-path, not-permitted, write-failed
 */
export async function uninstall({ root, isPurge }: UninstallRequest): Promise<UninstallReport> {
  const tree = openImageTree(root)
  const manifest = await installedManifest(tree)
  const removed: string[] = []
  const kept: string[] = []
  if (isPurge && (await tree.entry(PATHS.state))?.kind === 'directory') await tree.empty(PATHS.state)
  // Reverse order, so that the units that start the agent are removed first.
  for (const entry of [...manifest.entries].reverse()) {
    if (entry.kind === 'file') await tree.remove(temporaryOf(entry.path))
    const result = await removeEntry(tree, entry, isPurge)
    if (result === 'removed') removed.push(entry.path)
    if (result === 'kept') kept.push(entry.path)
  }
  await tree.remove(PATHS.manifest)
  for (const path of [...manifest.madeDirectories].sort().reverse()) {
    // Non-empty directories are in use by others and are kept.
    if ((await tree.entry(path))?.kind === 'directory') await tree.remove(path)
  }
  return { root, version: manifest.version, removed, kept }
}
