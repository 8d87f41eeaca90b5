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

test('reads the keys of one profile: the requested one, the default, or the only one', async () => {
  const research = '[research]\nid = second\r\nsecret=a/b+c=\n'
  const path = write(`[first]\nid = first\ntoken = t\n${research}[default]\nid = third\nsecret = c\n`)
  expect(await readKeys(path, ['id', 'secret'], 'research')).toEqual({ id: 'second', secret: 'a/b+c=' })
  expect(await readKeys(path, ['id', 'secret'])).toEqual({ id: 'third', secret: 'c' })
  await expect(readKeys(path, ['id', 'secret'], 'first')).rejects.toThrow('secret missing')
  expect(await readKeys(write(`color = on\n${research}`), ['id'])).toMatchObject({ id: 'second' })
})

test('does not guess between several profiles', async () => {
  await expect(readKeys(write('[a]\nid = 1\n[b]\nid = 2\n'), ['id'])).rejects.toThrow('several profiles: a, b')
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
