import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { readKeys } from '../../../src/drivers/settings/credentials-file.ts'

let folder: string
beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'muster-keys-'))
})
afterAll(() => rmSync(folder, { recursive: true, force: true }))

function write(text: string, mode = 0o600): string {
  const path = join(folder, 'keys')
  writeFileSync(path, text)
  chmodSync(path, mode)
  return path
}

test("reads keys from a file in the cloud CLIs' format, and the first occurrence wins", async () => {
  const path = write(
    '[default]\naws_access_key_id = first\naws_secret_access_key=a/b+c=\n[other]\naws_access_key_id = second\n',
  )
  const keys = await readKeys(path, ['aws_access_key_id', 'aws_secret_access_key'])
  expect(keys).toEqual({ aws_access_key_id: 'first', aws_secret_access_key: 'a/b+c=' })
})

test('reports a missing key without quoting the file', async () => {
  const error = await readKeys(write('hunter2\napikey = hunter3\n'), ['apikey', 'secretkey']).catch(
    (caught: unknown) => caught,
  )
  expect(error).toMatchObject({
    name: 'ConfigError',
    code: 'missing',
    message: expect.stringContaining('secretkey missing'),
  })
  expect(JSON.stringify([error, String(error)])).not.toContain('hunter')
})

test('rejects a file that other users can read', async () => {
  await expect(readKeys(write('apikey = x', 0o640), ['apikey'])).rejects.toMatchObject({ code: 'invalid' })
})
