import { type Stats, statSync } from 'node:fs'
import { dirname } from 'node:path'
import { type Entry, parentOf, type TreeReader } from './entry.ts'

/** The group and world write bits. With an ACL, the group bit is the mask for all named entries. */
const OTHERS_MAY_WRITE = 0o022

/**
 * Whether a non-root user could have created an entry in a directory, or could replace one of its ancestors. The owner
 * of `/` is trusted like root, since that user could replace `/etc` anyway (as in a tree unpacked by a regular user).
 * @param directory - canonical path
 */
export async function isOpenToOthers(tree: TreeReader, directory: string): Promise<boolean> {
  const trusted = new Set([0, process.geteuid?.() ?? 0, (await tree.entry('/'))?.uid])
  for (let candidate = directory; candidate !== '/'; candidate = parentOf(candidate)) {
    const entry = await tree.entry(candidate)
    if (entry === undefined || !trusted.has(entry.uid) || isWritableForOthers(entry)) return true
  }
  return false
}

/**
 * Whether a file may be a hard link planted by a user who has no access to the original. The kernel prevents that only
 * if `fs.protected_hardlinks` is set.
 * @param hostPath - host path of the file
 */
export function isForeign(stats: Stats, hostPath: string): boolean {
  if (stats.isDirectory() || stats.nlink < 2) return false
  const folder = statSync(`${dirname(hostPath)}/.`)
  return folder.uid !== stats.uid || (folder.mode & OTHERS_MAY_WRITE) !== 0
}

function isWritableForOthers(entry: Entry): boolean {
  return entry.type !== 'directory' || (entry.mode & OTHERS_MAY_WRITE) !== 0
}
