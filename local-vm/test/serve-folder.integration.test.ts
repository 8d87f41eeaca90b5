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

const [OPEN, READ, WRITE, LSTAT, SETSTAT, FSETSTAT, OPENDIR, READDIR] = [3, 5, 6, 7, 9, 10, 11, 12]
const [REMOVE, MKDIR, RMDIR, STAT, RENAME, READLINK, SYMLINK, EXTENDED] = [13, 14, 15, 17, 18, 19, 20, 200]
const [FOR_READING, FOR_WRITING, APPEND, CREATE, TRUNCATE, EXCLUSIVE] = [1, 2, 4, 8, 16, 32]
const [FOR_REPLACING, WITH_MODE, STATUS] = [FOR_WRITING | CREATE | TRUNCATE, 4, 101]
/** The handle of the first file or folder that a session opens. */
const FIRST = '0'

type Request = [type: number, ...fields: Field[]]

/** Sends requests in one session. */
async function isLastRefused(...requests: readonly Request[]): Promise<boolean> {
  const packets = requests.map(([type, ...fields]) => encodePacket(type, [1, ...fields]))
  const response = (await Array.fromAsync(readPackets(serveFolder(at('shared'), Readable.from(packets))))).at(-1)
  return response?.type === STATUS && response.uint32() === 1 && response.uint32() !== 0
}

const isRefused = (...request: Request) => isLastRefused(request)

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
  fs.mkdirSync(at('shared/nested/.git'), { recursive: true })
  expect(await isRefused(OPEN, '.git/config', FOR_READING, 0)).toBe(false)
  const attacks: Request[] = [
    [OPEN, '.git/config', FOR_REPLACING, 0],
    [OPEN, '.git/config', FOR_READING | FOR_WRITING, 0],
    [OPEN, '.git/config', FOR_READING | TRUNCATE, 0],
    [SETSTAT, '.git/config', WITH_MODE, 0o777],
    [REMOVE, '.git/config'],
    [RMDIR, 'nested/.git'],
    ...['.GIT', '.hg', '.svn', 'GIT~1', 'nested/.git/hooks'].map((path): Request => [MKDIR, path, 0]),
    [RENAME, 'own', '.git/hook'],
  ]
  for (const path of Object.keys(credentials)) attacks.push([OPEN, path, FOR_READING, 0], [RENAME, path, 'loot'])
  for (const path of ['secrets', '.config', '.git']) attacks.push([RENAME, path, 'loot'])
  for (const attack of attacks) expect(await isRefused(...attack), String(attack)).toBe(true)
  expect(await isLastRefused([OPEN, '.git/config', FOR_READING, 0], [WRITE, FIRST, 0n, 'hook'])).toBe(true)
})

test('a hostile client reaches nothing outside the folder', async () => {
  fs.writeFileSync(at('shared/own'), '')
  fs.symlinkSync('../shared-not', at('shared/out'))
  fs.symlinkSync('../shared-not/secret', at('shared/link'))
  fs.symlinkSync('../shared-not/new', at('shared/dangling'))
  fs.symlinkSync('secret', at('their-link'))
  execFileSync('mkfifo', [at('shared/fifo')])
  expect(await isRefused(OPEN, 'own', FOR_REPLACING, 0)).toBe(false)
  const outside = ['../shared-not/secret', at('shared-not/secret'), '/out/secret', 'out/new']
  const attacks: Request[] = [
    [SYMLINK, '/', 'root'],
    [EXTENDED, 'hardlink@openssh.com', 'link', 'copy'],
    [RMDIR, '/'],
    [READLINK, '../their-link'],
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
  fs.mkdirSync(at('shared/folder'))
  fs.writeFileSync(at('shared/folder/secret'), '')
  const swap: Request[] = [
    [RENAME, 'folder', 'moved'],
    [RENAME, 'out', 'folder'],
  ]
  expect(await isLastRefused([OPENDIR, 'folder'], ...swap, [READDIR, FIRST])).toBe(true)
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

test.each([
  ['.git/hooks/disabled', 0o100600],
  ['script', 0o100777],
])('a file that is open for reading gets another mode only outside a repository: %s', async (path, mode) => {
  fs.mkdirSync(at('shared/.git/hooks'), { recursive: true })
  fs.writeFileSync(at(`shared/${path}`), '', { mode: 0o600 })
  await isLastRefused([OPEN, path, FOR_READING, 0], [FSETSTAT, FIRST, WITH_MODE, 0o777])
  expect(fs.statSync(at(`shared/${path}`)).mode).toBe(mode)
})

test('appending to a file keeps its content, and an exclusive create does not open it', async () => {
  fs.writeFileSync(at('shared/log'), 'first')
  await isLastRefused([OPEN, 'log', FOR_WRITING | APPEND, 0], [WRITE, FIRST, 0n, ', second'])
  expect(await isRefused(OPEN, 'log', FOR_REPLACING | EXCLUSIVE, 0)).toBe(true)
  expect(fs.readFileSync(at('shared/log'), 'utf8')).toBe('first, second')
})

test('a client makes no program setuid', async () => {
  await isRefused(OPEN, 'created', FOR_REPLACING, WITH_MODE, 0o4700)
  await isLastRefused([OPEN, 'changed', FOR_REPLACING, 0], [FSETSTAT, FIRST, WITH_MODE, 0o4700])
  expect(['created', 'changed'].map((name) => fs.statSync(at(`shared/${name}`)).mode)).toEqual([0o100700, 0o100700])
})

test('an oversized packet ends the session before it is read', async () => {
  const responses = serveFolder(at('shared'), Readable.from([Buffer.of(255, 0, 0, 0)]))
  await expect(responses.next()).rejects.toThrow('too large')
})

test('a file gets the size, the times and the mode that a client sets, and keeps the rest', async () => {
  const [withSize, withTimes] = [1, 8]
  fs.writeFileSync(at('shared/thesis'), 'first draft', { mode: 0o600 })
  await isLastRefused([SETSTAT, 'thesis', withSize, 5n], [SETSTAT, 'thesis', withTimes, 1000, 2000])
  expect(fs.statSync(at('shared/thesis'))).toMatchObject({ size: 5, mtimeMs: 2_000_000, mode: 0o100600 })
  await isRefused(SETSTAT, 'thesis', WITH_MODE, 0o400)
  expect(fs.statSync(at('shared/thesis')).mode).toBe(0o100400)
})

test('on Windows, a client reaches no other drive, no data stream, and nothing behind a backslash', () => {
  const entry = join(import.meta.dirname, 'windows-paths.ts')
  const output = execFileSync(process.execPath, [entry, at('shared'), 'a', '..\\a', 'a:stream'], { encoding: 'utf8' })
  expect(JSON.parse(output)).toEqual({ isOtherDriveInside: false, denied: ['..\\a', 'a:stream'] })
})
