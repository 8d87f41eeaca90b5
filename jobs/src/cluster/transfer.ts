import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { formatBytes } from '@muster/protocol/format/bytes.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { ComputerDeps } from '../deps.ts'
import { readSynced, saveSynced } from '../laptop/local-state.ts'
import { IGNORE_HINT, type ProjectFiles } from '../laptop/project-files.ts'
import { reconnecting, request } from './connection.ts'
import type { Connection } from './connection-types.ts'
import { createProgress } from './progress.ts'

/** One run of rsync. */
export interface Transfer {
  /** Starts the progress line. */
  readonly label: string
  readonly args: readonly string[]
  /** The local folder. */
  readonly folder: string
  readonly input?: string
  readonly expectedBytes: number
  /** It fails beyond this, because the cluster may have understated a download. */
  readonly maxBytes?: number
}

/** Changes up to this size travel in a request, which saves starting rsync. */
const INLINE_BYTES = 2 ** 18

/**
 * Runs rsync with a progress line, also across lost connections.
 *
 * @returns the bytes sent
 * @throws {CliError} job-failed - it has failed twice at the same byte, although the login works
 */
export async function transfer(
  deps: ComputerDeps,
  connection: Connection,
  { label, args, expectedBytes, maxBytes = Number.POSITIVE_INFINITY, ...program }: Transfer,
): Promise<number> {
  using progress = createProgress(deps)
  const tooLarge = new AbortController()
  const signal = AbortSignal.any([deps.signal, tooLarge.signal])
  let [finished, attempts] = [0, 0]
  let sent: number | undefined
  const stalls = watchStalls(connection, signal)

  // Apple's rsync has no --info, so this adds up the progress of each file.
  function onLine(line: string): void {
    const [, total, current] = /^sent ([\d,.]+) bytes +received|^ *([\d,.]+) +\d+% /.exec(line) ?? []
    if (total !== undefined && attempts === 1) sent = Number(total.replaceAll(/\D/g, ''))
    if (current === undefined) {
      stalls.onFile(line)
      return
    }
    const inFile = Number(current.replaceAll(/\D/g, ''))
    stalls.onByte(inFile)
    const bytes = finished + inFile
    if (/\(xfe?r#/.test(line)) finished = bytes
    if (bytes > maxBytes) tooLarge.abort(new CliError('job-failed', 'they are larger than the cluster has announced'))
    const whole = Math.max(bytes, expectedBytes)
    progress.update(`${label}: ${formatBytes(bytes)} of ${formatBytes(whole)}`, bytes, whole)
  }

  await reconnecting(deps, connection.host, () => {
    attempts += 1
    return connection
      .rsync(['-v', '--progress', '--partial', ...args], { ...program, signal, onLine })
      .catch(stalls.onFailure)
  })
  return sent ?? finished
}

/** rsync has the same exit codes for a lost connection and for a failure of its own, which every attempt would meet again. */
function watchStalls(connection: Connection, signal: AbortSignal) {
  const furthest = new Map<string, number>()
  let file = ''
  /** Whether the last attempt failed while the login worked, and nothing has advanced since. */
  let isSuspect = false
  return {
    onFile(line: string): void {
      if (line !== '') file = line
    },
    onByte(position: number): void {
      if (position <= (furthest.get(file) ?? -1)) return
      furthest.set(file, position)
      isSuspect = false
    },
    async onFailure(cause: unknown): Promise<never> {
      if (!(cause instanceof CliError && cause.code === 'cluster-unreachable')) throw cause
      const wasSuspect = isSuspect
      isSuspect = false
      await connection.execute('true', { signal })
      isSuspect = true
      if (!wasSuspect) throw cause
      const reason = cause.message.replace(`Cannot reach ${connection.host}: `, '')
      throw new CliError('job-failed', `rsync fails at the same byte each time, although the login works: ${reason}`, {
        cause,
        hint: `Update rsync, here or on ${connection.host}, and try again.`,
      })
    },
  }
}

/** Local files, and their copy on the cluster. */
export interface Sync {
  /** Identifies the local folder. */
  readonly id: string
  readonly folder: string
  readonly files: ProjectFiles
  /** The folder of all runs, as rsync names it. */
  readonly store: string
  /** Relative to `store`. */
  readonly target: string
  /** For data, the path under which the job finds it. */
  readonly dataName?: string
}

/** Sends what has changed. @returns a sentence about how much that was, unless there are no files */
export async function upload(deps: ComputerDeps, connection: Connection, sync: Sync): Promise<string | undefined> {
  const { id, files, target, dataName } = sync
  const listed = [...files.stats]
  const listing = listed.map(([path, { size, mode, mtimeNs }]) => {
    const numbers = [size, mode & 0o777n, mtimeNs / 1_000_000_000n, mtimeNs % 1_000_000_000n]
    return [path, numbers.map(Number)] as [string, [number, number, number, number]]
  })
  const folders = [...files.stamps.keys()].filter((path) => !files.stats.has(path) && !files.links.has(path))
  const params = { target, folders, links: Object.fromEntries(files.links), files: Object.fromEntries(listing) }
  const outdated = new Set(await request(deps, connection, 'compare_upload', params))
  // The cluster would miss an edit that keeps a file's size and the second of its mtime.
  const synced = await readSynced(deps, id)
  const isEdited = (path: string) => synced.has(path) && synced.get(path) !== files.versions.get(path)
  const changed = listed.map(([path]) => path).filter((path) => outdated.has(path) || isEdited(path))
  // New files are recorded first, so that an edit after an interrupted transfer is noticed too.
  if (files.versions.keys().some((path) => !synced.has(path)))
    await saveSynced(deps, id, new Map([...files.versions, ...synced]))
  const bytes = changed.length === 0 ? 0 : await send(deps, connection, sync, changed)
  if ([...synced.keys()].some(isEdited)) await saveSynced(deps, id, files.versions)

  if (files.fileCount === 0) return undefined
  const count = `${changed.length < files.stats.size ? `${changed.length} of ` : ''}${formatCount(files.fileCount, 'file')}`
  return changed.length === 0
    ? `${dataName ?? 'This folder'} is up to date.`
    : `Uploaded ${count}${dataName === undefined ? '' : ` of ${dataName}`} (${formatBytes(bytes)} sent).`
}

/** @returns the bytes sent */
async function send(deps: ComputerDeps, connection: Connection, sync: Sync, paths: readonly string[]): Promise<number> {
  const { folder, files, store, target, dataName } = sync
  const expectedBytes = paths.reduce((sum, path) => sum + Number(files.stats.get(path)?.size), 0)
  if (expectedBytes <= INLINE_BYTES) {
    const contents = Object.fromEntries(paths.map((path) => [path, readListed(join(folder, path))]))
    await request(deps, connection, 'write_upload', { target, contents })
    return expectedBytes
  }
  return await transfer(deps, connection, {
    label: `Uploading ${dataName ?? 'this folder'}`,
    // Each file must be replaced and not updated, because running jobs may have hard links to it.
    args: ['--ignore-times', '--from0', '--files-from=-', '.', `${connection.host}:${store}/${target}/upload/`],
    folder,
    // rsync takes a name that starts with # or ; for a comment.
    input: paths.map((path) => `./${path}\0`).join(''),
    expectedBytes,
  })
}

function readListed(path: string): string {
  try {
    return readFileSync(path, 'base64')
  } catch (cause) {
    throw new CliError('bad-file', printable(`Cannot upload a file: ${messageOf(cause)}`), { cause, hint: IGNORE_HINT })
  }
}
