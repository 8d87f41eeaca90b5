import type { Dirent } from 'node:fs'
import { chmod, readdir, rm } from 'node:fs/promises'
import { join, relative } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { foldPath } from '../laptop/inspect-file.ts'

/** What the cluster has sent. */
export interface SentResults {
  readonly fileCount: number
  /** A lower bound, because versions of rsync differ in which links they drop as unsafe. */
  readonly linkCount: number
  /** Requests the relative paths of all files, links and folders. They are untrusted. */
  list(): Promise<readonly string[]>
}

const MAX_NAMED = 8

/**
 * Checks that every result has arrived. On a disk that ignores case or Unicode normalization, rsync writes two files to
 * one name, and succeeds. Such a file may have the other's content, so it is removed from the download.
 *
 * @returns what is missing, for an error message; undefined if nothing is
 */
export async function verifyDownload(download: string, sent: SentResults): Promise<string | undefined> {
  const entries = await Array.fromAsync(walk(download))
  const missingFiles = Math.max(0, sent.fileCount - entries.filter((entry) => entry.isFile()).length)
  const missingLinks = Math.max(0, sent.linkCount - entries.filter((entry) => entry.isSymbolicLink()).length)
  if (missingFiles + missingLinks === 0) return undefined

  const spellings = Map.groupBy(await sent.list(), foldPath)
  const ambiguous = new Map([...spellings].filter(([, group]) => group.length > 1))
  for (const { parentPath, name } of entries) {
    const path = join(parentPath, name)
    if (ambiguous.has(foldPath(relative(download, path)))) await rm(path)
  }
  const names = [...ambiguous.values()].flat().toSorted()
  if (names.length === 0) return `${formatCount(missingFiles + missingLinks, 'file')} did not arrive`
  const more = names.length > MAX_NAMED ? ` and ${names.length - MAX_NAMED} more` : ''
  return printable(`this disk cannot tell these names apart: ${names.slice(0, MAX_NAMED).join(', ')}${more}`)
}

/** Yields the files and links below a folder, without following links. */
async function* walk(folder: string): AsyncGenerator<Dirent> {
  // rsync has kept the job's mode, which may forbid reading the folder or deleting from it.
  await chmod(folder, 0o700)
  for (const entry of await readdir(folder, { withFileTypes: true })) {
    if (entry.isDirectory()) yield* walk(join(folder, entry.name))
    else yield entry
  }
}
