import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { decodeConfigText, flag, integer, oneOf, readConfigText, text } from '../../src/config/config.ts'
import { ConfigError } from '../../src/config/config-error.ts'

const fields = {
  coordinator: { decode: text },
  level: { decode: oneOf('info', 'debug'), default: 'info' as const },
  'http.port': { decode: integer(1, 65_535), default: 8080 },
  'http.secure': { decode: flag, default: true },
}

let folder: string
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'muster-config-'))
})
afterAll(() => rm(folder, { recursive: true }))

function problemsOf(content: string): ConfigError {
  try {
    decodeConfigText(content, 'agent.conf', fields)
  } catch (error) {
    if (error instanceof ConfigError) return error
  }
  throw new Error('was accepted')
}

describe('configuration file', () => {
  test.each([
    ['/data/lab#2/muster', '/data/lab#2/muster'],
    ['a;b#c # a comment', 'a;b#c'],
    ['a\t; a comment', 'a'],
    ['"a #b" # a comment', 'a #b'],
    ["'a ;b'", 'a ;b'],
    ['a\\#b \\#c', 'a#b #c'],
  ])('a comment needs a space before it: %s', (written, value) => {
    expect(decodeConfigText(`# a = b\ncoordinator = ${written}\n`, 'a', fields).coordinator).toBe(value)
  })

  test('is read in UTF-16, and refused in an unknown encoding', async () => {
    const path = join(folder, 'windows.conf')
    await writeFile(path, '\ufeffcoordinator = Zürich\r\n', 'utf16le')
    expect(await readConfigText(path)).toBe('coordinator = Zürich\n')
    await writeFile(path, 'coordinator = Zürich\r\n', 'latin1')
    await expect(readConfigText(path)).rejects.toMatchObject({
      code: 'invalid',
      message: expect.stringContaining('line 1'),
    })
  })

  test('returns frozen, typed values and defaults', () => {
    const config = decodeConfigText('coordinator = https://muster.example\n[http]\nport=81\nsecure = no\n', 'x', fields)
    expect(config).toEqual({
      coordinator: 'https://muster.example',
      level: 'info',
      'http.port': 81,
      'http.secure': false,
    })
    expect(Object.isFrozen(config)).toBe(true)
  })

  test('names file, line, column and key of every problem at once', () => {
    const error = problemsOf('coordinator=x\nlevel = loud\ncolour=red\n[http]\nport=0\n')
    expect(error.code).toBe('invalid')
    expect(error.message.split('\n')).toEqual([
      'agent.conf:2:9: level must be one of info, debug',
      'agent.conf:3:1: unknown key "colour"',
      'agent.conf:5:6: http.port must be a whole number from 1 to 65535',
    ])
    expect(error.hint).toContain('http.port')
  })

  test.each([
    [
      'in its own section',
      'port = 1\r\n[http]\r\n  port =  0\r\n[other]\r\nport = 1',
      'agent.conf:3:11: http.port must',
    ],
    ['where it is given last', 'level = info\n; level = x\nlevel = loud', 'agent.conf:3:9: level must'],
    ['at its key when it is left out', '  level', 'agent.conf:1:3: level must'],
  ])('an invalid value is detected %s', (_, content, message) => {
    expect(problemsOf(content).message).toContain(message)
  })

  test('an absent required key is reported as missing', () => {
    expect(problemsOf('level=info\n')).toMatchObject({ code: 'missing', message: 'agent.conf: coordinator is missing' })
  })

  test.each(['1e3', '', ' 12x', '99999999999999999999'])('%j is not a number', (value) => {
    expect(integer(0, 100_000)(value)).toHaveProperty('problem')
  })

  test('a missing file is reported as unreadable, with a next step', async () => {
    const error = await readConfigText(join(folder, 'none.conf')).catch((caught: unknown) => caught)
    expect(error).toMatchObject({ code: 'unreadable', name: 'ConfigError' })
    expect((error as ConfigError).hint).toContain('Check')
  })

  test('a file is read', async () => {
    const path = join(folder, 'agent.conf')
    await writeFile(path, 'coordinator=http://127.0.0.1:1\n')
    expect(decodeConfigText(await readConfigText(path), path, fields).coordinator).toBe('http://127.0.0.1:1')
  })
})
