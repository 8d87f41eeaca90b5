import {
  chmodSync,
  constants,
  copyFileSync,
  linkSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  rmSync,
  type Stats,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { dirname, isAbsolute, join, normalize } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatCount, formatFirst } from '@muster/protocol/format/count.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { foldPath, ifAccessible, withParents } from '@muster/runtime/workstation/inspect-file.ts'
import type { ResultEntry } from '../cluster/requests.ts'

const MAX_NAMED = 8
/** What a disk reports for a name that it cannot store, or that it takes for another one. */
const NAME_ERRORS = ['EEXIST', 'ENOTDIR', 'EISDIR', 'EINVAL', 'EILSEQ', 'ENAMETOOLONG', 'ENOENT']

/**
 * Adds the results that rsync does not transfer to a download, and checks that all have arrived.
 *
 * @param entries - untrusted. Nothing is written outside the folder or through a link
 * @param isFinal - false while the job is running, and its files may change
 * @returns what is missing, for an error message; undefined if nothing is
 */
export function completeDownload(
  folder: string,
  entries: readonly ResultEntry[],
  isFinal: boolean,
): string | undefined {
  const { file: files = [], folder: folders = [], alias = [], link = [] } = Object.groupBy(entries, ({ kind }) => kind)
  const failed = new Set<string>()
  function create(path: string, write: (target: string) => void): void {
    try {
      mkdirSync(dirname(join(folder, path)), { recursive: true })
      write(join(folder, path))
    } catch (error) {
      if (!NAME_ERRORS.includes(systemCode(error) ?? '')) throw error
      failed.add(path)
    }
  }

  keepOnlyFiles(folder)
  for (const { path, content, mode = 0o644, time = 0 } of files) {
    if (content === undefined) continue
    create(path, (target) => {
      writeFileSync(target, content, { encoding: 'base64', flag: 'wx', mode: mode & 0o777 })
      utimesSync(target, time, time)
    })
  }
  for (const { path } of files.filter((file) => isFinal && !hasArrived(folder, file))) failed.add(path)
  const ambiguous = findAmbiguous(folder, [...files, ...alias], failed)
  // Such a file may have the other's content.
  for (const path of [...ambiguous.flat(), ...failed]) if (statsIn(folder, path)?.isFile()) rmSync(join(folder, path))

  for (const { path } of folders) create(path, (target) => mkdirSync(target, { recursive: true }))
  const downloaded = new Set(files.map(({ path }) => path))
  for (const { path, target: source = '' } of alias) {
    if (downloaded.has(source)) create(path, (target) => linkOrCopy(join(folder, source), target))
    else failed.add(path)
  }
  for (const { path, target = '' } of link) {
    if (!staysInside(folder, path, target)) failed.add(path)
    // A link has no data of its own, and some disks cannot store one.
    else create(path, (location) => ifAccessible(() => symlinkSync(target, location)))
  }

  if (ambiguous.length > 0) return `this disk cannot tell these names apart: ${listSome(ambiguous.flat())}`
  return failed.size === 0 ? undefined : `${formatCount(failed.size, 'file')} did not arrive: ${listSome([...failed])}`
}

const statsIn = (folder: string, path: string): Stats | undefined => ifAccessible(() => lstatSync(join(folder, path)))

function hasArrived(folder: string, { path, size }: ResultEntry): boolean {
  const stats = statsIn(folder, path)
  return stats?.isFile() === true && stats.size === size
}

/** On a disk that ignores case or Unicode normalization, rsync writes two files to one name, and succeeds. */
function findAmbiguous(
  folder: string,
  files: readonly ResultEntry[],
  failed: ReadonlySet<string>,
): readonly string[][] {
  const spellings = Map.groupBy(new Set(files.flatMap(({ path }) => withParents(path))), foldPath)
  return [...spellings.values()].filter((group) => {
    const found = group.length > 1 ? group.map((path) => statsIn(folder, path)) : []
    if (!found.some((stats) => stats?.isFile())) return false
    const isLost = [...failed].some((path) => withParents(path).some((parent) => group.includes(parent)))
    return isLost || new Set(found.map((stats) => stats?.ino)).size < group.length
  })
}

function staysInside(folder: string, link: string, target: string): boolean {
  if (withParents(dirname(link)).some((parent) => statsIn(folder, parent)?.isSymbolicLink())) return false
  // In a normalized path, any ".." is at the start, so no other link affects where it leads.
  if (normalize(target) !== target || isAbsolute(target) || target.includes('\0')) return false
  return target.split('/').lastIndexOf('..') + 1 < link.split('/').length
}

/** Gives a file a second name, without using more space if the disk allows that. */
export function linkOrCopy(source: string, target: string): void {
  try {
    linkSync(source, target)
  } catch {
    copyFileSync(source, target, constants.COPYFILE_EXCL | constants.COPYFILE_FICLONE)
  }
}

/** A hostile server can send what rsync has not requested. */
function keepOnlyFiles(folder: string): void {
  // rsync has kept the cluster's mode, which may forbid reading the folder or deleting from it.
  chmodSync(folder, 0o700)
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    if (entry.isDirectory()) keepOnlyFiles(join(folder, entry.name))
    else if (!entry.isFile()) rmSync(join(folder, entry.name))
  }
}

function listSome(paths: readonly string[]): string {
  return printable(formatFirst(paths.toSorted(), MAX_NAMED))
}
