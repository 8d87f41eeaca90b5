import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { chooseAccount, findAccounts } from '../../src/up/accounts.ts'
import { readSecrets } from '../../src/up/secret-flags.ts'
import { createLaptop } from '../laptop.ts'

function createLaptopWith(name: string, content: string | Buffer) {
  const { deps } = createLaptop()
  const file = join(deps.environment.home, name)
  mkdirSync(dirname(file), { recursive: true })
  writeFileSync(file, content)
  return { deps, file }
}

describe('--secret-file', () => {
  const SECRET = 'Zürich 5 €'
  const read = (content: string | Buffer) => {
    const { deps, file } = createLaptopWith('key.txt', content)
    return readSecrets(deps, [`key=${file}`])
  }

  test.each([
    ['without a line end', SECRET],
    ['by Notepad', `\ufeff${SECRET}\r\n`],
    ['by PowerShell', Buffer.from(`\ufeff${SECRET}\r\n`, 'utf16le')],
    ['with CR and blank lines', `${SECRET}\r\r`],
  ])('gives the same secret if it was saved %s', async (_, content) => {
    expect(await read(content)).toEqual({ key: SECRET })
  })

  test.each([
    ['is in Latin-1', Buffer.from('Zürich\n', 'latin1'), 'is not UTF-8'],
    ['starts with a blank line', `\n${SECRET}\n`, 'has no secret'],
    ['is empty', '', 'has no secret'],
  ])('refuses a file that %s', async (_, content, cause) => {
    await expect(read(content)).rejects.toThrow(cause)
  })
})

test('a cloud that is not found because its file is in Latin-1 is refused with that cause', async () => {
  const config = '# Zürich\nremotes:\n  north:\n    addr: https://north.example.org:8443\n    protocol: incus\n'
  const { deps } = createLaptopWith('.config/incus/config.yml', Buffer.from(config, 'latin1'))
  const choice = chooseAccount(deps, await findAccounts(deps, undefined, 'north'), 'north')
  await expect(choice).rejects.toThrow('config.yml is not UTF-8')
})
