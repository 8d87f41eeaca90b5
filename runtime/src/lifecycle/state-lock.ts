import { spawn } from 'node:child_process'
import { type FileHandle, mkdir, open, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { identifyProcess, isRunning, type ProcessIdentity } from '../process/process-identity.ts'

/** The holder of a lock, as written into its file. */
export interface LockHolder extends ProcessIdentity {
  readonly command: string
  /** Epoch milliseconds. */
  readonly since: number
}

/** A held lock. */
export interface StateLock {
  release(): Promise<void>
}

/** The lock cannot be acquired because the `flock` program is missing or failed. */
export class NoFlockError extends Error {
  readonly code = 'no-flock'
  readonly hint = 'Install util-linux (flock) on this machine.'

  constructor(cause: unknown) {
    super('cannot acquire the lock: the flock program is missing or failed', { cause })
    this.name = 'NoFlockError'
  }
}

/** Options for `takeStateLock`. */
export interface StateLockOptions {
  /** Name of its file in the state directory. */
  readonly file: string
  readonly waitSeconds: number
  /** The holder's command, shown to the next process that tries to acquire the lock. */
  readonly command: string
  /** Epoch milliseconds. */
  readonly now: number
  /** Search path for `flock`. */
  readonly path: string
  /** Called once before waiting for another holder. */
  readonly onWait?: ((holder: string) => void) | undefined
  readonly signal?: AbortSignal | undefined
  /** Creates the error to throw if another process has the lock. */
  readonly lockedError: (holder: string) => Error
}

/**
 * Locks a state directory with flock(2), by running `flock` on a file handle of this process. The kernel releases the
 * lock however the process exits, so it is never stale. The file's content only identifies the holder.
 *
 * @throws the result of `lockedError`; {NoFlockError}; the signal's reason; system errors
 */
export async function takeStateLock(stateDirectory: string, options: StateLockOptions): Promise<StateLock> {
  const path = join(stateDirectory, options.file)
  await mkdir(stateDirectory, { recursive: true, mode: 0o700 })
  const file = await open(path, 'a+', 0o600)
  try {
    if (!(await flock(file, 0, options))) {
      const holder = describeHolder(await readHolder(path))
      if (options.waitSeconds > 0) options.onWait?.(holder)
      if (options.waitSeconds <= 0 || !(await flock(file, options.waitSeconds, options)))
        throw options.lockedError(holder)
    }
    await writeHolder(file, options)
  } catch (error) {
    await file.close()
    throw error
  }
  return {
    async release() {
      await file.truncate(0).catch(() => undefined)
      await file.close()
    },
  }
}

/** Returns the process that has the lock, or undefined if it is free or the holder is dead. Read-only. */
export async function readHolder(path: string): Promise<LockHolder | undefined> {
  try {
    const value = JSON.parse(await readFile(path, 'utf8')) as LockHolder
    return (await isRunning(value)) ? value : undefined
  } catch {
    return undefined
  }
}

/** Describes a lock holder for messages. */
export function describeHolder(holder: LockHolder | undefined): string {
  return holder === undefined ? 'another process' : `process ${holder.pid} (${holder.command})`
}

async function writeHolder(file: FileHandle, options: StateLockOptions): Promise<void> {
  const own = (await identifyProcess(process.pid)) ?? { pid: process.pid, startTicks: '' }
  const holder: LockHolder = { ...own, command: options.command, since: options.now }
  await file.truncate(0)
  await file.appendFile(`${JSON.stringify(holder)}\n`)
}

/** Whether the lock was taken within `seconds`. */
function flock(file: FileHandle, seconds: number, options: StateLockOptions): Promise<boolean> {
  const wait = seconds > 0 ? ['-w', String(seconds)] : ['-n']
  return new Promise((resolve, reject) => {
    const child = spawn('flock', [...wait, '3'], {
      env: { PATH: options.path },
      stdio: ['ignore', 'ignore', 'ignore', file.fd],
      ...(options.signal === undefined ? {} : { signal: options.signal }),
    })
    child.once('error', (cause) =>
      reject(options.signal?.aborted === true ? options.signal.reason : new NoFlockError(cause)),
    )
    child.once('exit', (code) => {
      if (code === 0) resolve(true)
      else if (code === 1) resolve(false)
      // Killed by a signal. If that was an abort, the error handler has already rejected.
      else reject(new NoFlockError(undefined))
    })
  })
}
