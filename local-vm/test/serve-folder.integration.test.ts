import { execFileSync } from 'node:child_process'
import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { encodePacket, type Field, readPackets } from '../src/vm/sftp/packets.ts'
import { serveFolder } from '../src/vm/sftp/serve-folder.ts'

let home: string
const at = (path: string) => join(home, path)
beforeEach(() => {
  home = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'muster-sftp-')))
  for (const folder of ['shared', 'shared-not']) fs.mkdirSync(at(folder))
  fs.writeFileSync(at('shared-not/secret'), 'secret', { mode: 0o600 })
})
afterEach(() => fs.rmSync(home, { recursive: true }))

/** Runs commands in OpenSSH's client. */
function sftp(...commands: readonly string[]): string {
  const server = `"${process.execPath}" "${join(import.meta.dirname, 'sftp-server.ts')}" ${at('shared')}`
  return execFileSync('sftp', ['-b', '-', '-D', server], { cwd: home, input: commands.join('\n'), encoding: 'utf8' })
}

test("OpenSSH's client reads, writes, lists, renames and deletes", { tags: ['ssh'] }, () => {
  const data = Buffer.from(createSeededRandom(1).bytes(300_001))
  fs.writeFileSync(at('data'), data)
  fs.utimesSync(at('data'), 1000, 2000)
  for (let index = 0; index < 250; index++) fs.writeFileSync(at(`shared/file-${index}`), '')
  const output = sftp(
    'mkdir é',
    'put -pf data é/a',
    'rename é/a b',
    'rmdir é',
    'chmod 6750 b',
    'get b copy',
    'rm file-0',
    'df',
    'ls -1',
  )
  expect(fs.readFileSync(at('copy')).equals(data)).toBe(true)
  expect(fs.statSync(at('shared/b'))).toMatchObject({ mode: 0o100750, mtimeMs: 2_000_000 })
  expect(output.match(/^file-/gm)).toHaveLength(249)
  expect(fs.existsSync(at('shared/é'))).toBe(false)
})

const [OPEN, READ, LSTAT, SETSTAT, OPENDIR, REMOVE, MKDIR, RMDIR, STAT, RENAME, SYMLINK, EXTENDED] = [
  3, 5, 7, 9, 11, 13, 14, 15, 17, 18, 20, 200,
]
const [FOR_READING, FOR_REPLACING, WITH_MODE, STATUS] = [1, 2 | 8 | 16, 4, 101]

async function isRefused(type: number, ...fields: readonly Field[]): Promise<boolean> {
  const responses = serveFolder(at('shared'), Readable.from([encodePacket(type, [1, ...fields])]))
  const [response] = await Array.fromAsync(readPackets(responses))
  return response?.type === STATUS && response.uint32() === 1 && response.uint32() !== 0
}

test('a client gets no credentials, and cannot change a repository', async () => {
  const credentials = {
    'clouds.yaml': '',
    'notes.txt': 'export OS_PASSWORD=hush',
    'secrets/a': '',
    '.config/gh/hosts': '',
  }
  for (const [path, text] of Object.entries({ ...credentials, '.git/config': '', own: '' })) {
    fs.mkdirSync(at(`shared/${path}/..`), { recursive: true })
    fs.writeFileSync(at(`shared/${path}`), text)
  }
  expect(await isRefused(OPEN, '.git/config', FOR_READING, 0)).toBe(false)
  const attacks: Parameters<typeof isRefused>[] = [
    [OPEN, '.git/config', FOR_REPLACING, 0],
    [MKDIR, '.GIT', 0],
    [RENAME, 'own', '.git/hook'],
  ]
  for (const path of Object.keys(credentials)) attacks.push([OPEN, path, FOR_READING, 0], [RENAME, path, 'loot'])
  for (const path of ['secrets', '.config', '.git']) attacks.push([RENAME, path, 'loot'])
  for (const attack of attacks) expect(await isRefused(...attack), String(attack)).toBe(true)
})

test('a hostile client reaches nothing outside the folder', async () => {
  fs.writeFileSync(at('shared/own'), '')
  fs.symlinkSync('../shared-not', at('shared/out'))
  fs.symlinkSync('../shared-not/secret', at('shared/link'))
  fs.symlinkSync('../shared-not/new', at('shared/dangling'))
  execFileSync('mkfifo', [at('shared/fifo')])
  expect(await isRefused(OPEN, 'own', FOR_REPLACING, 0)).toBe(false)
  const outside = ['../shared-not/secret', at('shared-not/secret'), '/out/secret', 'out/new']
  const attacks: Parameters<typeof isRefused>[] = [
    [SYMLINK, '/', 'root'],
    [EXTENDED, 'hardlink@openssh.com', 'link', 'copy'],
    [RMDIR, '/'],
    [READ, '0', 0n, 10],
    [OPEN],
  ]
  for (const path of outside)
    attacks.push([LSTAT, path], [REMOVE, path], [MKDIR, path, 0], [RENAME, path, 'loot'], [RENAME, 'own', path])
  for (const path of [...outside, 'out', 'out/', 'out/.', 'link', 'dangling', 'fifo'])
    attacks.push(
      [OPEN, path, FOR_READING, 0],
      [OPEN, path, FOR_REPLACING, 0],
      [SETSTAT, path, WITH_MODE, 0o777],
      [OPENDIR, path],
      [STAT, path],
    )
  for (const attack of attacks) expect(await isRefused(...attack), attack.join(' ')).toBe(true)
  expect(fs.readdirSync(at('shared-not'))).toEqual(['secret'])
  expect(fs.statSync(at('shared-not/secret'))).toMatchObject({ mode: 0o100600, size: 6 })
})

test('opening a file for reading leaves it as it is, and the folder itself cannot be removed', async () => {
  expect(await isRefused(RMDIR, '/')).toBe(true)
  fs.writeFileSync(at('shared/thesis'), 'text')
  expect(await isRefused(OPEN, 'thesis', FOR_READING, 0)).toBe(false)
  expect(await isRefused(SETSTAT, 'thesis', WITH_MODE, 0o600)).toBe(false)
  expect(fs.readFileSync(at('shared/thesis'), 'utf8')).toBe('text')
})

test('an oversized packet ends the session before it is read', async () => {
  const responses = serveFolder(at('shared'), Readable.from([Buffer.of(255, 0, 0, 0)]))
  await expect(responses.next()).rejects.toThrow('too large')
})
