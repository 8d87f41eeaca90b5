import { type FSWatcher, watch } from 'node:fs'
import { basename, dirname } from 'node:path'
import type { Notifier } from '@muster/runtime/async/notifier.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { type JoinFile, joinFilePath, readJoinFile } from './join-file.ts'

/** Polling interval for when file watching is unavailable. */
const POLL_INTERVAL_MS = 30_000

/** Resolves when the join file differs from `file`, or the signal aborts. Never rejects. */
export async function joinFileChange(
  deps: { readonly root: string; readonly clock: Clock; readonly touched: Notifier },
  file: JoinFile,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    const turn = new AbortController()
    const combined = AbortSignal.any([signal, turn.signal])
    const until = (wait: Promise<void>) => wait.catch(() => undefined)
    // Subscribe before reading the file, so that no change or abort is missed.
    const waits = [until(deps.touched.next(combined))]
    const watch = watchPath(await joinFilePath(deps.root).catch(() => deps.root), () => deps.touched.notify())
    if (!watch.isWatching) waits.push(until(deps.clock.sleep(POLL_INTERVAL_MS, combined)))
    if (!isSameFile(file, await readJoinFile(deps.root))) turn.abort()
    await Promise.race(waits)
    const isOver = turn.signal.aborted
    turn.abort()
    await Promise.all(waits)
    watch.close()
    if (isOver) return
  }
}

function isSameFile(left: JoinFile, right: JoinFile): boolean {
  const fingerprintOf = (file: JoinFile) => (file.kind === 'absent' ? '' : file.digest)
  return fingerprintOf(left) === fingerprintOf(right)
}

/** Watches a path that may not exist yet. */
interface PathWatch {
  /** False if the system ran out of watches, in which case the caller must poll. */
  readonly isWatching: boolean
  close(): void
}

/**
 * Watches a file, or its nearest existing ancestor directory. Start watching before reading the file. After each event,
 * reread the file and watch again, because the nearest ancestor may have changed.
 */
function watchPath(path: string, onEvent: () => void): PathWatch {
  for (let name = path; name !== dirname(name); name = dirname(name)) {
    const directory = dirname(name)
    const watched = basename(name)
    const watcher = tryWatch(directory, (changed) => {
      if (changed === null || changed === watched) onEvent()
    })
    if (watcher === 'missing') continue
    if (watcher === 'unusable') return { isWatching: false, close: () => undefined }
    return { isWatching: true, close: () => watcher.close() }
  }
  return { isWatching: false, close: () => undefined }
}

function tryWatch(directory: string, onChange: (name: string | null) => void): FSWatcher | 'missing' | 'unusable' {
  try {
    const watcher = watch(directory, (_, name) => onChange(name))
    // An error, such as the directory being removed, also counts as an event.
    watcher.on('error', () => onChange(null))
    return watcher
  } catch (error) {
    const code = systemCode(error)
    return code === 'ENOENT' || code === 'ENOTDIR' ? 'missing' : 'unusable'
  }
}
