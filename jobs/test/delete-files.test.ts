import { existsSync, mkdirSync, readdirSync, renameSync, symlinkSync, truncateSync, utimesSync } from 'node:fs'
import { join } from 'node:path'
import { DAY_MS } from '@muster/protocol/time/units.ts'
import { expect, test } from 'vitest'
import { deletedFolderOf, expireDeleted, hasRecordedExit, startRetention } from '../src/results/delete-files.ts'
import { createLaptop } from './laptop.ts'

test('a deleted file is kept aside, and its folder goes only if nothing else is in it', async () => {
  const { root, write, read, upload, merge } = createLaptop()
  write({ 'local/a/1.csv': 'one', 'local/a/__pycache__/x': '', 'local/b/2.csv': '' })
  const given = await upload()
  write({ 'local/b/new.csv': '' })
  await merge(given, { deleted: ['a', 'a/1.csv', 'b', 'b/2.csv'] })
  expect(readdirSync(join(root, 'local'), { recursive: true })).toEqual(['b', 'b/new.csv'])
  expect(read('deleted/a/1.csv')).toBe('one')
})

test('a forged list deletes nothing that the job was not given', async () => {
  const { root, write, upload, merge } = createLaptop()
  const paths = ['private/a.csv', '.git/HEAD', 'clouds.yaml']
  write({
    ...Object.fromEntries(paths.map((path) => [`local/${path}`, 'x'])),
    'local/.musterignore': 'private/',
    'disk/a.csv': '',
  })
  symlinkSync('../disk', join(root, 'local/link'))
  const given = await upload()
  mkdirSync(join(root, 'local/later'))
  const deleted = [...paths, 'later', 'link/a.csv']
  expect((await merge(given, { deleted, reply: 'y' })).deleted).toEqual([])
  for (const path of deleted) expect(existsSync(join(root, 'local', path)), path).toBe(true)
})

test('nothing is deleted through a link that has taken the place of a folder', async () => {
  const { root, write, read, upload, merge } = createLaptop()
  write({ 'local/out/a.csv': 'archived' })
  const given = await upload()
  renameSync(join(root, 'local/out'), join(root, 'archive'))
  symlinkSync('../archive', join(root, 'local/out'))
  await merge(given, { deleted: ['out/a.csv', 'out'] })
  expect(read('local/out/a.csv')).toBe('archived')
})

test('a file that she has changed stays, even with its old size and time', async () => {
  const { root, write, read, upload, merge } = createLaptop()
  const save = (text: string) => {
    write({ 'local/a.csv': text })
    utimesSync(join(root, 'local/a.csv'), 1, 1)
  }
  save('old')
  const given = await upload()
  // The disk's clock advances in ticks.
  while ((await upload()).versions.get('a.csv') === given.versions.get('a.csv')) save('new')
  expect((await merge(given, { deleted: ['a.csv'] })).undeleted).toEqual(['a.csv'])
  expect(read('local/a.csv')).toBe('new')
})

test.each([
  [100, 0, {}, 100],
  [101, 0, {}, 0],
  [101, 0, { reply: 'n' }, 0],
  [101, 0, { reply: 'y' }, 101],
  [1, 100e6 + 1, {}, 0],
  [1, 100e6 + 1, { yes: true }, 1],
])('of %d files with %d bytes and %j, %d are deleted', async (count, bytes, approvals, expected) => {
  const { root, write, upload, merge } = createLaptop()
  const deleted = Array.from({ length: count }, (_, index) => `${index}.csv`)
  write(Object.fromEntries(deleted.map((path) => [`local/${path}`, ''])))
  truncateSync(join(root, 'local/0.csv'), bytes)
  const { pending } = await merge(await upload(), { deleted, ...approvals })
  expect([readdirSync(join(root, 'local')).length, pending.length]).toEqual([count - expected, count - expected])
})

test('deleting .musterignore, a definition or a key needs a yes', async () => {
  const { write, upload, merge } = createLaptop()
  write({ 'local/.musterignore': '', 'local/lab.yaml': 'services: {}', 'local/z.txt': 'ssh-rsa AAAA' })
  const deleted = ['.musterignore', 'lab.yaml', 'z.txt']
  expect(await merge(await upload(), { deleted })).toMatchObject({ deleted: [], pending: deleted })
})

test('her code stays while its new name waits for a yes', async () => {
  const { write, upload, merge } = createLaptop()
  write({ 'local/old.py': 'code', 'local/a.csv': '', 'job/new.py': 'code' })
  const merged = await merge(await upload(), { deleted: ['old.py', 'a.csv'] })
  expect(merged).toMatchObject({ deleted: ['a.csv'], pending: ['new.py', 'old.py'] })
})

test('only a command that has ended by itself deletes', () => {
  const deletes = (state: string, code?: number) =>
    hasRecordedExit({ state, node: '', reason: '', ...(code !== undefined && { code }) })
  expect([deletes('COMPLETED', 0), deletes('FAILED', 3)]).toEqual([true, true])
  expect([deletes('FAILED'), deletes('UNKNOWN')]).toEqual([false, false])
  expect(['CANCELLED', 'NODE_FAIL', 'TIMEOUT', 'RUNNING'].filter((state) => deletes(state, 0))).toEqual([])
})

test('deleted files are kept for 30 days', () => {
  const { deps } = createLaptop()
  const at = (days: number) => ({ ...deps, clock: { ...deps.clock, now: () => 2e12 + days * DAY_MS } })
  startRetention(at(0), 'run')
  const isKept = [29.9, 30.1].map((days) => {
    expireDeleted(at(days))
    return existsSync(deletedFolderOf(deps, 'run'))
  })
  expect(isKept).toEqual([true, false])
})
