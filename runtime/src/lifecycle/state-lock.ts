import { mkdir, readFile, truncate, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { tryFileLock, waitForFileLock } from '../files/file-lock.ts'
import { identifyProcess, isRunning, type ProcessIdentity } from '../process/process-identity.ts'
import { intervalSignal, systemClock } from '../time/clock.ts'

/** The holder of a lock. It is written as `PID START-TICKS COMMAND` into a file beside the lock. */
export interface LockHolder extends ProcessIdentity {
  readonly command: string
}

/** A held lock. */
export interface StateLock {
  release(): Promise<void>
}

/** Options for `takeStateLock`. */
export interface StateLockOptions {
  /** Name of its file in the state directory. */
  readonly file: string
  readonly waitSeconds: number
  /** The holder's command, shown to the next process that tries to acquire the lock. */
  readonly command: string
  /** Called once before waiting for another holder. */
  readonly onWait?: ((holder: string) => void) | undefined
  readonly signal?: AbortSignal | undefined
  /** Creates the error to throw if another process has the lock. */
  readonly lockedError: (holder: string) => Error
}

/**
 * Takes a file lock in a state directory, and records which process holds it.
 *
 * @throws the result of `lockedError`; the signal's reason; system errors
 */
export async function takeStateLock(stateDirectory: string, options: StateLockOptions): Promise<StateLock> {
  options.signal?.throwIfAborted()
  const path = join(stateDirectory, options.file)
  await mkdir(stateDirectory, { recursive: true, mode: 0o700 })
  const { pid, startTicks } = (await identifyProcess(process.pid)) ?? { pid: process.pid, startTicks: '0' }
  const lock = tryFileLock(path) ?? (await waitForHolder(path, options))
  async function release(): Promise<void> {
    await truncate(holderFile(path)).catch(() => undefined)
    lock[Symbol.dispose]()
  }
  try {
    await writeFile(holderFile(path), `${pid} ${startTicks} ${options.command}\n`, { mode: 0o600 })
  } catch (error) {
    await release()
    throw error
  }
  return { release }
}

async function waitForHolder(path: string, options: StateLockOptions): Promise<Disposable> {
  const holder = describeHolder(await readHolder(path))
  if (options.waitSeconds <= 0) throw options.lockedError(holder)
  options.onWait?.(holder)
  const limit = intervalSignal(systemClock, options.waitSeconds * 1000, options.signal)
  try {
    return await waitForFileLock(path, { signal: limit.signal })
  } catch (error) {
    options.signal?.throwIfAborted()
    throw limit.signal.aborted ? options.lockedError(holder) : error
  } finally {
    limit.cancel()
  }
}

/** The file that names the holder of a lock, given the lock's name or path. */
export function holderFile(lock: string): string {
  return `${lock}.holder`
}

/** Returns the process that has the lock, or undefined if it is free or the holder is dead. Read-only. */
export async function readHolder(lock: string): Promise<LockHolder | undefined> {
  const text = await readFile(holderFile(lock), 'utf8').catch(() => '')
  const [, pid, startTicks = '', command = ''] = /^(\d+) (\d+) (.*)\n/.exec(text) ?? []
  const holder = { pid: Number(pid), startTicks, command }
  return pid !== undefined && (await isRunning(holder)) ? holder : undefined
}

/** The test of `isRunning`, for a shell. It has no backslash or single quote, which a systemd unit would interpret. */
const IS_RUNNING = 'grep -Eqs "[)] [^Z]( [^ ]+){18} $ticks " "/proc/$pid/stat"'

/** A shell command that waits until no running process holds the lock whose path is in `$LOCK`. It does not take it. */
export const WAIT_FOR_LOCK = `while read -r pid ticks _ <"${holderFile('$LOCK')}" && ${IS_RUNNING}; do sleep 1; done`

/** Describes a lock holder for messages. */
export function describeHolder(holder: LockHolder | undefined): string {
  return holder === undefined ? 'another process' : `process ${holder.pid} (${holder.command})`
}
