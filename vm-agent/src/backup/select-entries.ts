import { MAX_BACKUP_FILE_BYTES } from '@muster/protocol/wire/clusters/backups.ts'
import { nameOf, parentOf } from '../apply/filesystem/entry.ts'
import type { ArchivedEntry } from './archive-format.ts'
import { BackupError } from './backup-error.ts'
import { MAX_QUEUE_LOG_BYTES, QUEUE_LOG } from './condor-queue-log.ts'

/** An entry and its canonical path, which differs from `entry.path` if the folder is reached through a link. */
export interface ListedEntry {
  readonly entry: ArchivedEntry
  readonly canonical: string
  /** Changes whenever the entry or its content changes. */
  readonly stamp: string
  /** Epoch milliseconds. */
  readonly changedAt: number
  /**
   * Whether a backup is useless without it: it is directly in a kept folder, and belongs to that folder's owner or to
   * root. Batch systems store their queue there, and the files of each job in subfolders.
   */
  readonly isEssential: boolean
}

/** Maximum number of entries in a backup. */
export const MAX_ENTRIES = 20_000
const MIB = 1024 * 1024

/** Whether an entry is HTCondor's queue, which is trimmed if it is too large. */
export function isQueueLog({ entry, isEssential }: ListedEntry): boolean {
  return isEssential && entry.type === 'file' && nameOf(entry.path) === QUEUE_LOG
}

/** Returns the bytes that a file needs in a backup, and 0 for other entries. */
export function sizeOf(one: ListedEntry): number {
  if (one.entry.type !== 'file') return 0
  return isQueueLog(one) ? Math.min(one.entry.size, MAX_QUEUE_LOG_BYTES) : one.entry.size
}

/**
 * Chooses the entries that fit in a backup, in their original order. Essential entries are always included. The other
 * owners share the remaining space equally, each with their smallest files first, and what one does not need goes to
 * the rest.
 * @param all - directories come before their contents
 * @throws {BackupError} too-large - the essential entries alone exceed a limit
 */
export function selectEntries(all: readonly ListedEntry[]): readonly ListedEntry[] {
  if (all.length <= MAX_ENTRIES && sum(all, sizeOf) <= MAX_BACKUP_FILE_BYTES) return all
  const essential = all.filter(({ isEssential }) => isEssential)
  requireWithinLimits(essential)
  const selected = new Set(essential)
  const byPath = new Map(all.map((one) => [one.entry.path, one]))
  /** An entry, and those of its parent folders that are not selected yet. */
  const withParents = (one: ListedEntry | undefined): readonly ListedEntry[] =>
    one === undefined || selected.has(one) ? [] : [one, ...withParents(byPath.get(parentOf(one.entry.path)))]

  const others = all.filter(({ isEssential }) => !isEssential)
  // Each owner's next entry costs them the larger share of either limit that they would then use.
  const ranked = [...Map.groupBy(others, ({ entry }) => entry.uid).values()].flatMap((own) => {
    let bytes = 0
    return own.toSorted(smallestFirst).map((one, index) => {
      bytes += sizeOf(one)
      return { one, share: Math.max(bytes / MAX_BACKUP_FILE_BYTES, index / MAX_ENTRIES) }
    })
  })
  let bytes = sum(essential, sizeOf)
  for (const { one } of ranked.sort((left, right) => left.share - right.share)) {
    if (selected.size >= MAX_ENTRIES) break
    if (bytes + sizeOf(one) > MAX_BACKUP_FILE_BYTES) continue
    const added = withParents(one)
    if (selected.size + added.length > MAX_ENTRIES) continue
    for (const entry of added) selected.add(entry)
    bytes += sizeOf(one)
  }
  return all.filter((one) => selected.has(one))
}

function smallestFirst(one: ListedEntry, other: ListedEntry): number {
  return sizeOf(one) - sizeOf(other)
}

function sum(entries: readonly ListedEntry[], of: (entry: ListedEntry) => number): number {
  return entries.reduce((total, one) => total + of(one), 0)
}

function requireWithinLimits(entries: readonly ListedEntry[]): void {
  if (entries.length > MAX_ENTRIES) {
    throw new BackupError('too-large', `the folders to back up contain more than ${MAX_ENTRIES} files`)
  }
  const total = sum(entries, sizeOf)
  if (total <= MAX_BACKUP_FILE_BYTES) return
  const largest = entries.filter(sizeOf).toSorted(smallestFirst).slice(-3).reverse()
  const text = largest.map((one) => `${one.entry.path} (${mebibytes(sizeOf(one))})`).join(', ')
  const limit = mebibytes(MAX_BACKUP_FILE_BYTES)
  throw new BackupError(
    'too-large',
    `the folders to back up contain ${mebibytes(total)}, but the limit is ${limit}: ${text}`,
  )
}

function mebibytes(bytes: number): string {
  return `${Math.ceil(bytes / MIB)} MiB`
}
