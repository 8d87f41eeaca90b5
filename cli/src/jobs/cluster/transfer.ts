import { existsSync, readlinkSync } from 'node:fs'
import { join } from 'node:path'
import { formatBytes } from '@muster/protocol/format/bytes.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { CliError } from '../../cli-error.ts'
import type { CliDeps } from '../../deps.ts'
import { readSynced, saveSynced } from '../laptop/local-state.ts'
import type { ProjectFiles } from '../laptop/project-files.ts'
import { type Connection, reconnecting } from './connection.ts'
import { createProgress } from './progress.ts'
import { encodeList, headScript } from './shell.ts'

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

/** Below this size, all files of an upload are compared by content. */
const CHECKSUM_BYTES = 16e6

/** Runs rsync with a progress line, also across lost connections. @returns the files that differed, and the bytes sent */
export async function transfer(
  deps: CliDeps,
  connection: Connection,
  { label, args, expectedBytes, maxBytes = Number.POSITIVE_INFINITY, ...request }: Transfer,
): Promise<{ readonly fileCount: number; readonly bytes: number }> {
  using progress = createProgress(deps)
  const tooLarge = new AbortController()
  const signal = AbortSignal.any([deps.signal, tooLarge.signal])
  let [fileCount, finished, attempts] = [0, 0, 0]
  let sent: number | undefined

  // Apple's rsync has no --info, so this adds up the progress of each file.
  function onLine(line: string): void {
    const [, total, current] = /^sent ([\d,.]+) bytes +received|^ *([\d,.]+) +\d+% /.exec(line) ?? []
    if (total !== undefined && attempts === 1) sent = Number(total.replaceAll(/\D/g, ''))
    if (current === undefined) return
    const bytes = finished + Number(current.replaceAll(/\D/g, ''))
    if (/\(xfe?r#/.test(line)) [fileCount, finished] = [fileCount + 1, bytes]
    if (bytes > maxBytes) tooLarge.abort(new CliError('job-failed', 'they are larger than the cluster has announced'))
    const whole = Math.max(bytes, expectedBytes)
    progress.update(`${label}: ${formatBytes(bytes)} of ${formatBytes(whole)}`, bytes, whole)
  }

  await reconnecting(deps, connection.host, () => {
    attempts += 1
    return connection.rsync(['-v', '--progress', '--partial', ...args], { ...request, signal, onLine })
  })
  return { fileCount, bytes: sent ?? finished }
}

/** Local files, and their copy on the cluster. */
export interface Sync {
  /** Identifies the local folder. */
  readonly id: string
  readonly folder: string
  readonly files: ProjectFiles
  /** Relative to the home on the cluster. It must need no quoting. */
  readonly target: string
  /** For data, the path under which the job finds it. */
  readonly dataName?: string
}

/** Sends what has changed, and reports how much that was. */
export async function upload(
  deps: CliDeps,
  connection: Connection,
  { id, folder, files, target, dataName }: Sync,
): Promise<void> {
  const { host } = connection
  if (files.stamps.size === 0) return
  const synced = await readSynced(deps, host, id)
  const changed = [...files.versions].filter(([path, version]) => synced.get(path) !== version)
  const sizeOf = (version = '') => Number.parseInt(version, 10)
  const total = { fileCount: 0, bytes: 0 }
  // Apple's rsync fails on a listed link that it cannot follow, so the cluster creates those itself.
  const dangling = new Set(files.links.filter((path) => !existsSync(join(folder, path))))
  const listed = [...files.stamps.keys()].filter((path) => !dangling.has(path))

  async function send(paths: readonly string[], ...options: readonly string[]): Promise<void> {
    if (paths.length === 0) return
    // Data is read-only on the cluster.
    const modes = dataName === undefined ? [] : ['--no-perms']
    const { fileCount, bytes } = await transfer(deps, connection, {
      label: `Uploading ${dataName ?? 'this folder'}`,
      args: [...options, ...modes, '--force', '--from0', '--files-from=-', '.', `${host}:${target}/`],
      folder,
      // rsync takes a name that starts with # or ; for a comment.
      input: paths.map((path) => `./${path}\0`).join(''),
      expectedBytes: changed.reduce((sum, [, version]) => sum + sizeOf(version), 0),
    })
    total.fileCount += fileCount
    total.bytes += bytes
  }

  // By default, rsync misses an edit that keeps a file's size and the second of its mtime.
  if (files.bytes < CHECKSUM_BYTES) await send(listed, '--checksum')
  else {
    const sameSize = changed.flatMap(([path, version]) => (sizeOf(synced.get(path)) === sizeOf(version) ? path : []))
    await send(sameSize, '--checksum')
    await send(listed)
  }
  if (dangling.size > 0) {
    const links = encodeList([...dangling].flatMap((path) => linkEntry(folder, path)))
    await reconnecting(deps, host, () => connection.run(headScript(['put_links', target, links]), deps.signal))
  }
  await saveSynced(deps, host, id, files.versions)
  const count = `${total.fileCount < files.fileCount - files.links.length ? `${total.fileCount} of ` : ''}${formatCount(files.fileCount, 'file')}`
  deps.terminal.note(
    total.fileCount === 0
      ? `${dataName ?? 'This folder'} is up to date on ${host}.`
      : `Uploaded ${count}${dataName === undefined ? '' : ` of ${dataName}`} to ${host} (${formatBytes(total.bytes)} sent).`,
  )
}

/** A link's path and target. Empty if it is gone, as an editor's lock file may be at any time. */
function linkEntry(folder: string, path: string): readonly string[] {
  try {
    return [path, readlinkSync(join(folder, path))]
  } catch {
    return []
  }
}
