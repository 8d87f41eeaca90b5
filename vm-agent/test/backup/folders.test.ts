import {
  appendFileSync,
  chmodSync,
  chownSync,
  cpSync,
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  symlinkSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promiseHooks } from 'node:v8'
import { Secret } from '@muster/protocol/secret.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import fc from 'fast-check'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { readFolders } from '../../src/backup/archive-folders.ts'
import type { FolderArchive } from '../../src/backup/archive-format.ts'
import { decodeArchive, encodeArchive } from '../../src/backup/archive-format.ts'
import { listFolders } from '../../src/backup/list-folders.ts'
import { restoreFolders } from '../../src/backup/restore-folders.ts'
import { openArchive, sealArchive } from '../../src/backup/seal-archive.ts'
import { type ListedEntry, selectEntries } from '../../src/backup/select-entries.ts'

const KEY = new Secret('ab'.repeat(32))
const QUEUE = '/var/spool/queue'
const forever = new AbortController().signal

let folder: string
let from: string
let to: string
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'muster-keep-'))
  from = join(folder, 'from')
  to = join(folder, 'to')
  for (const root of [from, to]) mkdirSync(join(root, 'etc'), { recursive: true })
})
afterEach(() => rmSync(folder, { recursive: true, force: true }))

const write = (root: string, path: string, text: string) => {
  mkdirSync(join(root, path, '..'), { recursive: true })
  writeFileSync(join(root, path), text)
}
const copy = async (folders: readonly string[] = [QUEUE]) =>
  (await readFolders(from, folders, { clock: createVirtualClock(), signal: forever })).archive

/** Everything that a restore must preserve, by path. */
function factsOf(root: string, path = QUEUE): readonly unknown[] {
  const stats = lstatSync(join(root, path))
  const { uid, gid, mode } = stats
  const own = [path, uid, gid, mode, Math.round(stats.mtimeMs)]
  if (stats.isSymbolicLink()) return [[...own, readlinkSync(join(root, path))]]
  if (!stats.isDirectory()) return [[...own, readFileSync(join(root, path), 'latin1')]]
  return [own, ...readdirSync(join(root, path)).flatMap((name) => factsOf(root, `${path}/${name}`))]
}

test('any tree is restored exactly, over any existing content, and also a second time', async () => {
  const name = fc.stringMatching(/^[a-zé .-]{1,8}$/).filter((one) => !['.', '..'].includes(one))
  const mtime = fc.integer({ min: 1, max: 2_000_000_000 })
  const leaf = fc.record({ text: fc.string(), mode: fc.constantFrom(0o600, 0o644, 0o755, 0o4750), mtime })
  const { tree } = fc.letrec<{ tree: Tree }>((tie) => ({
    tree: fc.dictionary(name, fc.oneof({ maxDepth: 3 }, leaf, fc.constant('/etc/passwd'), tie('tree')), { maxKeys: 5 }),
  }))
  await fc.assert(
    fc.asyncProperty(tree, tree, async (desired, other) => {
      for (const root of [from, to]) rmSync(join(root, 'var'), { recursive: true, force: true })
      makeTree(join(from, QUEUE), desired)
      makeTree(join(to, QUEUE), other)
      const sealed = await sealArchive(await copy(), KEY, systemRandom)
      for (const _ of [1, 2]) await restoreFolders(to, await openArchive(sealed, KEY), [QUEUE])
      expect(factsOf(to)).toEqual(factsOf(from))
    }),
    { numRuns: 40 },
  )
}, 60_000)

type Tree = { readonly [name: string]: Tree | string | { text: string; mode: number; mtime: number } }

function makeTree(path: string, tree: Tree): void {
  mkdirSync(path, { recursive: true })
  for (const [name, item] of Object.entries(tree)) {
    const location = join(path, name)
    if (typeof item === 'string') symlinkSync(item, location)
    else if (typeof item['text'] === 'string') {
      const file = item as { text: string; mode: number; mtime: number }
      writeFileSync(location, file.text)
      chmodSync(location, file.mode)
      utimesSync(location, file.mtime, file.mtime)
    } else makeTree(location, item as Tree)
  }
}

test('folders are restored exactly even if the agent died at any step of a restore', async () => {
  const leaf = (text: string) => ({ text, mode: 0o640, mtime: 1 })
  makeTree(join(from, QUEUE), { jobs: leaf('new'), last: 'jobs', spool: { script: leaf('new') } })
  makeTree(join(from, '/srv/keys'), { key: leaf('new') })
  makeTree(join(to, QUEUE), { jobs: leaf('old'), spool: { other: leaf('old') } })
  const folders = [QUEUE, '/srv/keys']
  const archive = await copy(folders)
  const roots = await treesDuring(() => restoreFolders(to, archive, folders))
  expect(roots.length).toBeGreaterThan(15)
  for (const root of roots) {
    await restoreFolders(root, archive, folders)
    for (const path of folders) expect(factsOf(root, path), root).toEqual(factsOf(from, path))
  }
})

/** Copies the machine whenever it has changed between two awaits: each copy is what SIGKILL would have left there. */
async function treesDuring(change: () => Promise<void>): Promise<readonly string[]> {
  const roots: string[] = []
  let last = ''
  const stop = promiseHooks.onBefore(() => {
    const names = readdirSync(to, { recursive: true, encoding: 'utf8' })
    const state = names.map((name) => `${name} ${lstatSync(join(to, name)).mode}`).join()
    if (state === last) return
    last = state
    const root = join(folder, `step-${roots.length}`)
    cpSync(to, root, { recursive: true, verbatimSymlinks: true })
    roots.push(root)
  })
  await change().finally(() => stop())
  return roots
}

test('a backup with a different key or one flipped bit is rejected', async () => {
  write(from, `${QUEUE}/jobs`, 'one job')
  const sealed = await sealArchive(await copy(), KEY, systemRandom)
  expect(Buffer.from(sealed).includes('one job')).toBe(false)
  await expect(openArchive(sealed, new Secret('cd'.repeat(32)))).rejects.toMatchObject({ code: 'damaged' })
  sealed[sealed.length - 1] = (sealed.at(-1) ?? 0) ^ 1
  await expect(openArchive(sealed, KEY)).rejects.toMatchObject({ code: 'damaged' })
  await expect(openArchive(new Uint8Array(3), KEY)).rejects.toMatchObject({ code: 'damaged' })
})

test('owners keep their names where their ids differ', async () => {
  if (process.geteuid?.() !== 0) return
  write(from, 'etc/passwd', 'slurm:x:64030:64030::/nonexistent:/bin/false\n')
  write(from, 'etc/group', 'slurm:x:64030:\n')
  write(to, 'etc/passwd', 'slurm:x:777:778::/nonexistent:/bin/false\n')
  write(to, 'etc/group', 'slurm:x:778:\n')
  write(from, `${QUEUE}/jobs`, '')
  write(from, `${QUEUE}/other`, '')
  chownSync(join(from, QUEUE, 'jobs'), 64030, 64030)
  chownSync(join(from, QUEUE, 'other'), 5, 6)
  await restoreFolders(to, await copy(), [QUEUE])
  expect(lstatSync(join(to, QUEUE, 'jobs'))).toMatchObject({ uid: 777, gid: 778 })
  expect(lstatSync(join(to, QUEUE, 'other'))).toMatchObject({ uid: 5, gid: 6 })
})

const at = { uid: 0, gid: 0, mtimeMs: 0 }
const link = { type: 'link', path: `${QUEUE}/out`, target: '/etc', ...at } as const
const top = { type: 'directory', path: QUEUE, mode: 0o755, ...at } as const
const file = (path: string) => ({ type: 'file', path, mode: 0o644, size: 4, ...at }) as const

test.each([
  ['through a link', [top, link, file(`${QUEUE}/out/evil`)]],
  ['beside its folder', [top, file('/etc/evil')]],
  ['above its folder', [top, file(`${QUEUE}/../evil`)]],
  ['twice', [top, link, file(`${QUEUE}/out`)]],
  ['without its directory', [file(`${QUEUE}/evil`)]],
])('a backup that writes %s is corrupt', (_, entries) => {
  const contents = entries.flatMap(({ type }) => (type === 'file' ? [Buffer.from('evil')] : []))
  const archive: FolderArchive = { folders: [QUEUE], entries, users: {}, groups: {}, contents }
  expect(() => decodeArchive(encodeArchive(archive))).toThrow(expect.objectContaining({ code: 'damaged' }))
})

test('nothing is written outside the current backup folders, or through links in them', async () => {
  write(from, `${QUEUE}/jobs`, 'new')
  write(from, '/srv/old/data', 'new')
  write(to, '/etc/victim/jobs', 'mine')
  mkdirSync(join(to, QUEUE), { recursive: true })
  symlinkSync('/etc/victim/jobs', join(to, QUEUE, 'jobs'))
  symlinkSync('/etc/victim', join(to, QUEUE, '.muster-restore'))
  await restoreFolders(to, await copy([QUEUE, '/srv/old']), [QUEUE])
  expect(readFileSync(join(to, QUEUE, 'jobs'), 'utf8')).toBe('new')
  expect(readdirSync(join(to, QUEUE))).toEqual(['jobs'])
  expect(readFileSync(join(to, 'etc/victim/jobs'), 'utf8')).toBe('mine')
  expect(existsSync(join(to, 'srv'))).toBe(false)
})

test('every change is detected, even one that keeps size and timestamp', async () => {
  write(from, `${QUEUE}/jobs`, 'a')
  utimesSync(join(from, QUEUE, 'jobs'), 1, 1)
  const before = await listFolders(from, [QUEUE])
  expect((await listFolders(from, [QUEUE])).fingerprint).toBe(before.fingerprint)
  write(from, `${QUEUE}/jobs.new`, 'b')
  utimesSync(join(from, QUEUE, 'jobs.new'), 1, 1)
  renameSync(join(from, QUEUE, 'jobs.new'), join(from, QUEUE, 'jobs'))
  expect((await listFolders(from, [QUEUE])).fingerprint).not.toBe(before.fingerprint)
})

test('files that change while being read are read again, and eventually reported', async () => {
  let tries = 0
  const clock = {
    ...createVirtualClock(),
    async sleep() {
      tries += 1
    },
  }
  // The kernel generates their content on each read.
  const folders = ['/proc/sys/kernel/random']
  await expect(readFolders('/', folders, { clock, signal: forever })).rejects.toMatchObject({
    code: 'changing',
    message: expect.stringContaining('/proc/sys/kernel/random'),
  })
  expect(tries).toBeGreaterThan(2)
})

test('oversized folders are rejected, with their size and the largest files', async () => {
  write(from, `${QUEUE}/small`, 'x')
  write(from, `${QUEUE}/core`, '')
  truncateSync(join(from, QUEUE, 'core'), 70 * 1024 * 1024)
  await expect(copy()).rejects.toMatchObject({
    code: 'too-large',
    message: expect.stringMatching(/contain 71 MiB, but the limit is 64 MiB: \/var\/spool\/queue\/core \(70 MiB\)/),
  })
})

test("a job's oversized spool is left out and named, and the queue is backed up", async () => {
  for (const path of ['job_queue.log', '1/0/input', '2/0/input']) write(from, `${QUEUE}/${path}`, path)
  truncateSync(join(from, QUEUE, '1/0/input'), 70 * 1024 * 1024)
  const archive = await copy()
  expect(archive.skipped).toBe(`${QUEUE}/1/0/input`)
  await restoreFolders(to, archive, [QUEUE])
  for (const path of ['job_queue.log', '2/0/input']) expect(readFileSync(join(to, QUEUE, path), 'utf8')).toBe(path)
  expect(readdirSync(join(to, QUEUE, '1/0'))).toEqual([])
})

/** The records with which HTCondor submits one job. */
const submission = (id: number, owner: string, note = '') =>
  `101 0${id}.-1 Job Machine\n103 0${id}.-1 Owner "${owner}"\n101 ${id}.0 Job Machine\n103 ${id}.0 Note "${note}"\n`
const committed = (records: string) => `105 \n${records}106 \n`
const HEADER = '107 1 CreationTimestamp 1800000000\n101 0.0 Job Machine\n103 0.0 NextClusterNum 200\n'

test.each([
  ['one long attribute', 1, 70_000_000, 0],
  ['many jobs', 70, 1_000_000, 61],
])("one user's HTCondor jobs never keep those of others out of the backup: %s", async (_, count, size, kept) => {
  const flood = Array.from({ length: count }, (_, n) => submission(n + 1, 'eve', 'x'.repeat(size)))
  const [ann, removed] = [submission(100, 'ann', 'y'.repeat(1_500_000)), submission(101, 'bob')]
  const log = [...flood, ann, removed, '102 101.0\n102 0101.-1\n'].map(committed).join('')
  write(from, `${QUEUE}/job_queue.log`, `${HEADER}${log}105 \n103 100.0 Unfinished true\n103 100.0 No`)
  write(from, `${QUEUE}/job_queue.log.1`, '')
  truncateSync(join(from, QUEUE, 'job_queue.log.1'), 70 * 1024 * 1024)
  const archive = await copy()
  expect(archive.skipped).toBe(`some jobs of eve in ${QUEUE}/job_queue.log`)
  await restoreFolders(to, decodeArchive(encodeArchive(archive)), [QUEUE])
  const restored = readFileSync(join(to, QUEUE, 'job_queue.log'), 'latin1')
  const abridge = (text: string) => text.replace(/x+|y+/g, (run) => `<${run.length}>`)
  expect(abridge(restored)).toBe(abridge([HEADER, ...flood.slice(0, kept), ann].join('')))
})

test('an HTCondor queue that is written to all the time is still backed up', async () => {
  write(from, `${QUEUE}/job_queue.log`, HEADER + committed(submission(1, 'ann')))
  const stop = promiseHooks.onBefore(() => appendFileSync(join(from, QUEUE, 'job_queue.log'), committed('')))
  const clock = { ...createVirtualClock(), sleep: async () => undefined }
  const { archive } = await readFolders(from, [QUEUE], { clock, signal: forever }).finally(() => stop())
  expect(archive.skipped).toBeUndefined()
  expect(Buffer.concat(decodeArchive(encodeArchive(archive)).contents).toString()).toBe(HEADER + submission(1, 'ann'))
})

test('a file in a subfolder that keeps changing is left out and named', async () => {
  // The kernel generates the content of this subfolder's files on each read.
  const clock = { ...createVirtualClock(), sleep: async () => undefined }
  const { archive } = await readFolders('/', ['/proc/sys/net/ipv4/neigh'], { clock, signal: forever })
  expect(archive.skipped).toContain('/proc/sys/net/ipv4/neigh/')
})

test.each([
  ['large', 100, 1024 * 1024],
  ['many', 30_000, 0],
])("one owner's %s files do not displace those of another", (_, count, size) => {
  const file = (name: string, uid: number, bytes: number): ListedEntry => {
    const entry = { type: 'file', path: `${QUEUE}/${name}`, uid, gid: 0, mode: 0o600, mtimeMs: 0, size: bytes } as const
    return { entry, canonical: entry.path, stamp: name, changedAt: 0, isEssential: uid === 0 }
  }
  const others = [file('queue', 0, 10_000_000), file('input', 1001, 5_000_000)]
  const selected = selectEntries([...Array.from({ length: count }, (_, n) => file(`${n}`, 1000, size)), ...others])
  expect(selected.slice(-2)).toEqual(others)
  expect(selected.length).toBe(size === 0 ? 20_000 : 51)
})
