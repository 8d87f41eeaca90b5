import { type BigIntStats, existsSync, lstatSync, readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { dirname, isAbsolute, join } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import ignore from 'ignore'
import { CliError } from '../cli-error.ts'
import { NEVER_COPIED } from './scripts.ts'

/** The files of a folder that are copied to the cluster. */
export interface ProjectFiles {
  /** The {@link stampOf} of each file, link and folder, by relative path. */
  readonly stamps: ReadonlyMap<string, string>
  readonly fileCount: number
  readonly bytes: number
  /** The bytes below each top-level name. */
  readonly sizes: ReadonlyMap<string, number>
  /** Symbolic links whose target is not copied. */
  readonly outsideLinks: readonly string[]
}

const IGNORE_FILE = '.musterignore'
const MAX_ENTRIES = 200_000
/** Files that identify a Python or conda environment, whose programs only work where they were installed. */
const ENVIRONMENT_FILES = ['pyvenv.cfg', 'conda-meta']

/** The next step for a folder that is too large. */
export const IGNORE_HINT = `List what the job does not need in ${IGNORE_FILE}, which works like .gitignore, or use --no-copy.`

/** Changes whenever a file's content may have changed. */
export function stampOf({ size, mtimeNs }: BigIntStats): string {
  return `${size}:${mtimeNs}`
}

/** Lists a folder. `.gitignore` does not apply, because it often lists a job's input data. @throws {CliError} bad-file */
export function listProjectFiles(folder: string): ProjectFiles {
  const stamps = new Map<string, string>()
  const sizes = new Map<string, number>()
  const outsideLinks: string[] = []
  const rules = ignore({ ignorecase: false, allowRelativePaths: true })
  let fileCount = 0

  function isCopied(path: string, stats: BigIntStats): boolean {
    if (!stats.isDirectory()) return (stats.isFile() || stats.isSymbolicLink()) && !rules.ignores(path)
    return !rules.ignores(`${path}/`) && !ENVIRONMENT_FILES.some((file) => existsSync(join(folder, path, file)))
  }

  function addFile(path: string, stats: BigIntStats): void {
    fileCount += 1
    const [top = ''] = path.split('/')
    sizes.set(top, (sizes.get(top) ?? 0) + Number(stats.size))
    const target = stats.isSymbolicLink() ? readlinkSync(join(folder, path)) : ''
    if (isAbsolute(target) || /^\.\.(\/|$)/.test(join(dirname(path), target))) outsideLinks.push(path)
  }

  function visit(parent: string): void {
    for (const name of readdirSync(join(folder, parent))) {
      const path = join(parent, name)
      const stats = lstatSync(join(folder, path), { bigint: true })
      if (!isCopied(path, stats)) continue
      stamps.set(path, stampOf(stats))
      if (stamps.size > MAX_ENTRIES)
        throw new CliError('bad-file', `${folder} has more than ${MAX_ENTRIES} files`, { hint: IGNORE_HINT })
      if (stats.isDirectory()) visit(path)
      else addFile(path, stats)
    }
  }

  try {
    rules.add(NEVER_COPIED)
    if (existsSync(join(folder, IGNORE_FILE))) rules.add(readFileSync(join(folder, IGNORE_FILE), 'utf8'))
    visit('')
  } catch (cause) {
    if (cause instanceof CliError) throw cause
    throw new CliError('bad-file', `Cannot read this folder: ${printable(messageOf(cause))}`, {
      cause,
      hint: IGNORE_HINT,
    })
  }
  return { stamps, fileCount, bytes: [...sizes.values()].reduce((sum, size) => sum + size, 0), sizes, outsideLinks }
}
