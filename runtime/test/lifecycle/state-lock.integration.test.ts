import { execFileSync } from 'node:child_process'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { holderFile, readHolder, takeStateLock, WAIT_FOR_LOCK } from '../../src/lifecycle/state-lock.ts'

const OPTIONS = {
  file: 'a.lock',
  waitSeconds: 0,
  command: 'a test',
  lockedError: (holder: string) => new Error(holder),
}

function isShellWaiting(lock: string): boolean {
  const script = `sleep() { echo waiting; exit; }; ${WAIT_FOR_LOCK}`
  const env = { PATH: process.env['PATH'], LOCK: lock }
  return execFileSync('sh', ['-c', script], { env, encoding: 'utf8', stdio: 'pipe' }) === 'waiting\n'
}

test('a shell waits only while the lock is taken', async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'muster-lock-'))
  const path = join(folder.path, OPTIONS.file)
  expect(isShellWaiting(path)).toBe(false)
  const lock = await takeStateLock(folder.path, OPTIONS)
  expect(await readHolder(path)).toMatchObject({ pid: process.pid, command: 'a test' })
  expect(isShellWaiting(path)).toBe(true)
  await lock.release()
  expect(isShellWaiting(path)).toBe(false)
})

test("a process that has inherited a killed holder's PID is not the holder", async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'muster-lock-'))
  const path = join(folder.path, OPTIONS.file)
  writeFileSync(holderFile(path), `${process.pid} 1 killed\n`)
  expect(await readHolder(path)).toBeUndefined()
  expect(isShellWaiting(path)).toBe(false)
})

test('a lock whose file somebody has written to still works', async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'muster-lock-'))
  writeFileSync(join(folder.path, OPTIONS.file), 'not a database')
  const lock = await takeStateLock(folder.path, OPTIONS)
  await expect(takeStateLock(folder.path, OPTIONS)).rejects.toThrow(`process ${process.pid} (a test)`)
  await lock.release()
})

test('an aborted signal takes no lock', async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'muster-lock-'))
  const signal = AbortSignal.abort(new Error('canceled'))
  await expect(takeStateLock(folder.path, { ...OPTIONS, signal })).rejects.toThrow('canceled')
})
