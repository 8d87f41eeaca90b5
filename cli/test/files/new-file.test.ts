import { mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { requireNewFile, writeNewFile } from '../../src/files/new-file.ts'

test('a new file is private, and never replaces one that has appeared since the check', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'muster-new-file-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const file = join(folder, 'token')
  await writeNewFile(file, 'first')
  await expect(writeNewFile(file, 'second')).rejects.toMatchObject({ code: 'bad-file' })
  expect([readFileSync(file, 'utf8'), statSync(file).mode & 0o777]).toEqual(['first', 0o600])
})

test('a file that exists is refused before anything is created for it', () => {
  expect(() => requireNewFile(import.meta.filename)).toThrow('it already exists')
})
