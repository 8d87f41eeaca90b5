import { execFileSync } from 'node:child_process'
import { chmod, chown, mkdtemp, open, rm, stat, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { openPrivateFolder, readPrivateFile } from '../../src/files/private-file.ts'
import { namesIn, openRegular, readUpTo } from '../../src/files/read-file.ts'

let folder: string
let path: string

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'muster-read-file-'))
  path = join(folder, 'file')
})

afterEach(() => rm(folder, { recursive: true, force: true }))

test('a link, a pipe and a missing file are not regular files, and the pipe does not block', async () => {
  await writeFile(join(folder, 'target'), 'secret')
  await symlink('target', path)
  execFileSync('mkfifo', [join(folder, 'pipe')])
  expect(await openRegular(path)).toBeUndefined()
  expect(await openRegular(join(folder, 'pipe'))).toBeUndefined()
  expect(await openRegular(join(folder, 'absent'))).toBeUndefined()
})

test('reading stops one byte past the limit, and a file with no reported size is read in full', async () => {
  await writeFile(path, 'x'.repeat(200_000))
  const file = await open(path)
  expect((await readUpTo(file, 150_000)).length).toBe(150_001)
  expect((await readUpTo(file, 150_000)).length).toBe(49_999)
  await file.close()
  const status = await open('/proc/self/status')
  expect((await readUpTo(status, 150_000)).toString()).toMatch(/^Name:/)
  await status.close()
})

test('a missing directory lists as empty, and a file at its path is an error', async () => {
  await writeFile(path, '')
  expect(await namesIn(folder)).toEqual(['file'])
  expect(await namesIn(join(folder, 'absent'))).toEqual([])
  await expect(namesIn(path)).rejects.toMatchObject({ code: 'ENOTDIR' })
})

describe('a private file', () => {
  test('has its permissions tightened when it is read', async () => {
    await writeFile(path, 'key', { mode: 0o644 })
    await chmod(folder, 0o755)
    await openPrivateFolder(folder)
    expect((await readPrivateFile(path, 3))?.toString()).toBe('key')
    expect((await stat(path)).mode & 0o777).toBe(0o600)
    expect((await stat(folder)).mode & 0o777).toBe(0o700)
  })

  test('is rejected if it is a link or too large, and may be missing', async () => {
    await writeFile(path, 'key')
    await symlink('file', join(folder, 'link'))
    await expect(readPrivateFile(join(folder, 'link'), 100)).rejects.toMatchObject({ code: 'unsafe' })
    await expect(readPrivateFile(path, 2)).rejects.toMatchObject({ code: 'damaged' })
    expect(await readPrivateFile(join(folder, 'absent'), 2)).toBeUndefined()
  })

  test('is rejected if it belongs to another user', { tags: ['root'] }, async () => {
    await writeFile(path, 'key')
    await chown(path, 1234, 0)
    await expect(readPrivateFile(path, 100)).rejects.toMatchObject({ code: 'unsafe' })
  })
})
