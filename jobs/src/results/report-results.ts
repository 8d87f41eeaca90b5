import { printable } from '@muster/protocol/encoding/printable.ts'
import { quoteForDisplay } from '@muster/protocol/encoding/shell-quote.ts'
import { formatCount, formatFirst } from '@muster/protocol/format/count.ts'
import type { JobsDeps } from '../deps.ts'
import { KEPT_DAYS } from './delete-files.ts'
import { isData } from './result-names.ts'

/** What a fetch has changed, relative to `folder`. */
export interface Applied {
  readonly folder: string
  readonly fetched: readonly string[]
  readonly replaced: readonly string[]
  readonly deleted: readonly string[]
  /** The folders that have the earlier versions of the replaced files, and the deleted files. */
  readonly backup: string
  readonly trash: string
}

const MAX_NAMED = 6

/** Says in one line what a fetch has changed. @param heading - a sentence that starts the line */
export function reportResults({ terminal, environment }: JobsDeps, applied: Applied, heading?: string): void {
  const { folder, fetched, replaced, deleted, backup, trash } = applied
  const list = (paths: readonly string[]) => formatFirst(countByFolder(paths), MAX_NAMED)
  const where = folder === environment.workingFolder ? '' : ` into ${folder}`
  const isOneFolder = fetched.length > 1 && countByFolder(fetched).length === 1
  const total = isOneFolder ? '' : ` ${formatCount(fetched.length, 'file')}`
  const sentences = [
    heading,
    fetched.length > 0 && `Fetched${total}${where}${total || where ? ':' : ''} ${list(fetched)}`,
    deleted.length > 0 && `Deleted ${list(deleted)} (kept for ${KEPT_DAYS} days in ${quoteForDisplay(trash)})`,
  ]
  const line = printable(sentences.filter(Boolean).join('. '))
  // Unlike a note, a report is also printed with --quiet.
  if (replaced.length + deleted.length > 0 || !fetched.every(isData))
    terminal.report(line, { fetched, replaced, deleted, backup, trash })
  else if (line !== '') terminal.note(line)
}

/**
 * Counts the files in each top folder, and names the deepest folder that holds them.
 * What could run comes first, so that many other files cannot hide it.
 */
export function countByFolder(paths: readonly string[]): readonly string[] {
  const groups = [...Map.groupBy(paths, (path) => /^(\.\.\/)*[^/]*/.exec(path)?.[0] ?? path)]
  const rank = (members: readonly string[]) => (members.every(isData) ? 1 : 0) + (members.length > 1 ? 0 : 0.5)
  return groups
    .toSorted(([, left], [, right]) => rank(left) - rank(right))
    .flatMap(([, members]) =>
      members.length === 1 ? members : `${members.length} files in ${commonFolderOf(members)}`,
    )
}

/** Returns it with a final slash. */
function commonFolderOf([first = '', ...others]: readonly string[]): string {
  let folder = `${first}/`
  for (const path of others) while (!`${path}/`.startsWith(folder)) folder = folder.replace(/[^/]*\/$/, '')
  return folder
}
