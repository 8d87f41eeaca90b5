import { execFileSync } from 'node:child_process'
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { beforeEach, describe, expect, test } from 'vitest'
import { readUserData } from '../../src/user-data/read-user-data.ts'
import { temporaryDirectory } from '../apply/tree-fixture.ts'

const PARTS = 'run/muster/user-data'
const INSTANCE = 'var/lib/cloud/instances/i-1'

let root: string

beforeEach(() => {
  root = join(temporaryDirectory(), 'root')
  mkdirSync(join(root, INSTANCE), { recursive: true })
  symlinkSync('/var/lib/cloud/instances/i-1', join(root, 'var/lib/cloud/instance'))
})

function put(path: string, content: string | Uint8Array): void {
  mkdirSync(dirname(join(root, path)), { recursive: true })
  writeFileSync(join(root, path), content)
}

describe('user-data', () => {
  test('that is missing is reported as none', async () => expect(await readUserData(root)).toEqual({ kind: 'none' }))

  test('is the raw data from the cloud if cloud-init passed on no parts', async () => {
    put(`${INSTANCE}/user-data.txt`, '[squid]\n')
    expect(await readUserData(root)).toEqual({ kind: 'found', isRaw: true, texts: ['[squid]\n'], diagnostics: [] })
    put(`${PARTS}/complete`, '')
    expect(await readUserData(root)).toMatchObject({ isRaw: true })
  })

  test('may be compressed with gzip', async () => {
    put(`${INSTANCE}/user-data.txt`, gzipSync('[squid]\n'))
    expect(await readUserData(root)).toMatchObject({ texts: ['[squid]\n'] })
  })

  test.each([
    ['UTF-16', Buffer.from('\ufeff[squid]\n', 'utf16le')],
    ['filled up with zeros', Buffer.from(`[squid]\n${'\0'.repeat(100)}`)],
    [
      'extra layer of base64 or gzip encoding',
      Buffer.from(Buffer.from('[squid]\ncache_dir_size=7\n').toString('base64')),
    ],
  ])('may be %s', async (_, bytes) => {
    put(`${INSTANCE}/user-data.txt`, bytes)
    expect(await readUserData(root)).toMatchObject({ texts: [expect.stringMatching(/^\[squid\]\n/)] })
  })

  test('is the whole message if it has more for the agent than cloud-init passed on', async () => {
    const part = (type: string) => `--b\nContent-Type: ${type}\n\n[squid]\n`
    const message = `Content-Type: multipart/mixed; boundary=b\n\n${part('text/x-amiconfig')}${part('text/plain')}--b--\n`
    put(`${INSTANCE}/user-data.txt`, message)
    put(`${PARTS}/part-001`, '[squid]\n')
    put(`${PARTS}/complete`, '')
    expect(await readUserData(root)).toMatchObject({ isRaw: true, texts: [message] })
  })

  test('is the parts that cloud-init passed on, in order', async () => {
    put(`${INSTANCE}/user-data.txt`, 'the whole message')
    for (const number of ['010', '002', '001']) put(`${PARTS}/part-${number}`, `part ${number}`)
    put(`${PARTS}/part-003`, '\n')
    put(`${PARTS}/.part-004.new`, 'half of a part')
    expect(await readUserData(root)).toMatchObject({ isRaw: true })
    put(`${PARTS}/complete`, '')
    const texts = ['part 001', 'part 002', 'part 010']
    expect(await readUserData(root)).toEqual({ kind: 'found', isRaw: false, texts, diagnostics: [] })
  })
})

test('user-data in an unknown encoding is reported with a step that works on the machine', async () => {
  put(`${INSTANCE}/user-data.txt`, Buffer.from('[cernvm]\nusers=ada:users:Grüße\n', 'latin1'))
  expect(await readUserData(root)).toEqual({
    kind: 'unreadable',
    message: expect.stringMatching(/^The user-data is not UTF-8: line 2/),
    hint: expect.stringContaining('muster-agent apply FILE'),
  })
})

describe('malicious user-data', () => {
  test('is rejected if it is too large, without being read in full', async () => {
    put(`${INSTANCE}/user-data.txt`, Buffer.alloc(3 * 1024 * 1024, 'x'))
    expect(await readUserData(root)).toMatchObject({
      kind: 'unreadable',
      message: expect.stringMatching(/^The user-data is larger than 1024 KiB/),
    })
  })

  test('is rejected if it is too large when decompressed', async () => {
    put(`${INSTANCE}/user-data.txt`, gzipSync(Buffer.alloc(30 * 1024 * 1024)))
    expect(await readUserData(root)).toMatchObject({ kind: 'unreadable', message: expect.stringContaining('larger') })
  })

  test('is rejected if it has too many parts, or they are too large', async () => {
    put(`${PARTS}/complete`, '')
    for (let index = 0; index < 3; index++) put(`${PARTS}/part-00${index}`, 'x'.repeat(500_000))
    expect(await readUserData(root)).toMatchObject({ kind: 'unreadable', message: expect.stringContaining('KiB') })
    for (let index = 0; index < 101; index++) put(`${PARTS}/part-${1000 + index}`, 'x')
    expect(await readUserData(root)).toMatchObject({
      kind: 'unreadable',
      message: expect.stringContaining('100 parts'),
    })
  })

  test.each([
    ['an executable', Buffer.from([0x7f, 0x45, 0x4c, 0x46, 0x01, 0x00])],
    ['a zip archive', Buffer.from('PK\u0003\u0004\0\0\0')],
    ['broken gzip', Buffer.from([0x1f, 0x8b, 0xff, 0xff])],
  ])('is rejected if it is not text: %s', async (_, bytes) => {
    put(`${INSTANCE}/user-data.txt`, bytes)
    expect(await readUserData(root)).toMatchObject({ kind: 'unreadable' })
  })

  test('cannot redirect reads through links, or block the agent with a pipe', async () => {
    const outside = temporaryDirectory()
    writeFileSync(join(outside, 'secret'), '[squid]\n')
    put(`${PARTS}/complete`, '')
    symlinkSync(join(outside, 'secret'), join(root, PARTS, 'part-001'))
    execFileSync('mkfifo', [join(root, PARTS, 'part-002')])
    mkdirSync(join(root, PARTS, 'part-003'))
    expect(await readUserData(root)).toEqual({ kind: 'none' })
    symlinkSync(join(outside, 'secret'), join(root, INSTANCE, 'user-data.txt'))
    expect(await readUserData(root)).toEqual({ kind: 'none' })
  })
})
