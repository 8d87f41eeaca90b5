import { existsSync } from 'node:fs'
import { mkdir, rmdir, stat, utimes } from 'node:fs/promises'
import { dirname } from 'node:path'
import { systemCode } from '../files/system-error.ts'
import { systemClock } from '../time/clock.ts'

/** A lock is touched while it is in use, so one that stays unchanged for this long was left by a killed command. */
const STALE_MS = 10_000
const TOUCH_MS = 2000
const RETRY_MS = 10

/**
 * Runs `work` while no other command changes the file. The lock is a directory beside it, which also works on a network
 * file system.
 */
export async function withFileLock<T>(path: string, work: () => Promise<T>, signal?: AbortSignal): Promise<T> {
  const lock = `${path}.lock`
  await mkdir(dirname(path), { recursive: true, mode: 0o700 })
  let holder = { createdAt: Number.NaN, seenAt: 0 }
  while (!(await tryLock(lock))) {
    const createdAt = (await stat(lock).catch(() => undefined))?.mtimeMs ?? Number.NaN
    if (createdAt !== holder.createdAt) holder = { createdAt, seenAt: systemClock.monotonic() }
    else if (systemClock.monotonic() - holder.seenAt > STALE_MS) await unlock(lock)
    await systemClock.sleep(RETRY_MS, signal)
  }
  const done = new AbortController()
  keepFresh(lock, done.signal).catch(() => undefined)
  try {
    return await work()
  } finally {
    done.abort()
    await unlock(lock)
  }
}

/** Whether `withFileLock` would have to wait. */
export function isLocked(path: string): boolean {
  return existsSync(`${path}.lock`)
}

async function keepFresh(lock: string, signal: AbortSignal): Promise<never> {
  for (;;) {
    await systemClock.sleep(TOUCH_MS, signal)
    const now = systemClock.now() / 1000
    await utimes(lock, now, now)
  }
}

async function tryLock(lock: string): Promise<boolean> {
  try {
    await mkdir(lock, { mode: 0o700 })
    return true
  } catch (error) {
    if (systemCode(error) === 'EEXIST') return false
    throw error
  }
}

async function unlock(lock: string): Promise<void> {
  await rmdir(lock).catch((error: unknown) => {
    if (systemCode(error) !== 'ENOENT') throw error
  })
}
