import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { ReleaseFile } from '@muster/protocol/wire/releases/release-manifest.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { download } from '../../src/update/download.ts'
import { createHttpSource } from '../../src/update/http-source.ts'
import type { ReleaseSource } from '../../src/update/release-source.ts'

const BYTES = Buffer.from('the agent of tomorrow')
const FILE: ReleaseFile = {
  name: 'muster-agent',
  os: 'linux',
  arch: 'x64',
  bytes: BYTES.length,
  sha256: createHash('sha256').update(BYTES).digest('hex'),
}
const { signal } = new AbortController()

let folder: string
let path: string
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'muster-download-'))
  path = join(folder, 'file')
})
afterEach(() => rmSync(folder, { recursive: true, force: true }))

/** Serves these bytes from the requested offset, or from a different one. */
function sourceOf(bytes: Uint8Array, start: (from: number) => number = (from) => from) {
  const requested: number[] = []
  const source: ReleaseSource = {
    name: 'memory',
    channel: async () => '',
    async file(_, from) {
      requested.push(from)
      const begin = start(from)
      return { from: begin, pieces: piecesOf(bytes.subarray(begin)) }
    },
  }
  return { source, requested }
}

async function* piecesOf(bytes: Uint8Array): AsyncGenerator<Uint8Array, void, undefined> {
  for (let at = 0; at < bytes.length; at += 5) yield bytes.subarray(at, at + 5)
}

const fetchFrom = (source: ReleaseSource, freeBytes?: () => Promise<number>) =>
  download({ source, ...(freeBytes && { freeBytes }) }, FILE, { path, signal })
const codeOf = (work: Promise<unknown>) =>
  work.then(
    () => 'done',
    (error: { readonly code?: string }) => error.code,
  )

test.each([0, 1, 7, BYTES.length - 1])('resumes after %i bytes that are already downloaded', async (there) => {
  writeFileSync(path, BYTES.subarray(0, there))
  const { source, requested } = sourceOf(BYTES)
  await fetchFrom(source)
  expect(readFileSync(path)).toEqual(BYTES)
  expect(requested).toEqual([there])
})

test('restarts if the source does not support ranges, and requests nothing if the file is complete', async () => {
  writeFileSync(path, 'something')
  await fetchFrom(sourceOf(BYTES, () => 0).source)
  expect(readFileSync(path)).toEqual(BYTES)
  const { source, requested } = sourceOf(BYTES)
  await fetchFrom(source)
  expect(requested).toEqual([])
})

test('keeps the data of an interrupted download, and discards one with the wrong content', async () => {
  expect(await codeOf(fetchFrom(sourceOf(BYTES.subarray(0, 9)).source))).toBe('unreachable')
  expect(readFileSync(path)).toEqual(BYTES.subarray(0, 9))
  const others: readonly ReleaseSource[] = [
    sourceOf(Buffer.from('the agent of somebody')).source,
    sourceOf(Buffer.concat([BYTES, BYTES])).source,
    sourceOf(BYTES, () => 3).source,
  ]
  for (const source of others) {
    writeFileSync(path, BYTES.subarray(0, 4))
    expect(await codeOf(fetchFrom(source))).toBe('damaged')
    expect(existsSync(path)).toBe(false)
  }
  writeFileSync(path, 'x'.repeat(BYTES.length))
  expect(await codeOf(fetchFrom(sourceOf(BYTES).source))).toBe('damaged')
  expect(existsSync(path)).toBe(false)
})

test('requests nothing that would fill the disk', async () => {
  const { source, requested } = sourceOf(BYTES)
  const failure = await fetchFrom(source, async () => 64 * 1024 * 1024).catch((error: Error) => error)
  expect(failure).toMatchObject({ code: 'disk-full', message: expect.stringContaining('are free') })
  expect(requested).toEqual([])
})

test('frees the space if the disk fills up during the download', { tags: ['namespaces'] }, () => {
  const entry = join(import.meta.dirname, 'full-disk-entry.ts')
  const script = `mount -t tmpfs -o size=64k none ${folder} && exec "${process.execPath}" "${entry}" ${folder}`
  const { stdout, stderr } = spawnSync('unshare', ['--mount', 'sh', '-c', script], { encoding: 'utf8' })
  expect(stderr).toBe('')
  expect(JSON.parse(stdout)).toEqual({ code: 'disk-full', files: [] })
})

test('times out after a minute without a response, or without the next byte', async () => {
  const clock = createVirtualClock()
  const silent = createHttpSource({ clock, fetch: (_, { signal }) => untilAborted(signal) }, 'http://x')
  const stuck = createHttpSource(
    {
      clock,
      fetch: async () => ({
        ok: true,
        status: 200,
        headers: { get: () => null, getSetCookie: () => [] },
        body: {
          getReader: () => ({ read: () => new Promise(() => undefined), cancel: async () => undefined }),
          cancel: async () => undefined,
        },
      }),
    },
    'http://x',
  )
  for (const source of [silent, stuck]) {
    const failure = codeOf(fetchFrom(source))
    await clock.advance(60_001)
    // Reading the disk takes real time, during which the virtual clock stands still.
    const late = setImmediateUntil(() => clock.pending > 0)
    await late
    await clock.advance(60_001)
    expect(await failure).toBe('unreachable')
  }
})

function untilAborted(signal: AbortSignal | undefined): Promise<never> {
  return new Promise((_, reject) => signal?.addEventListener('abort', () => reject(signal.reason), { once: true }))
}

async function setImmediateUntil(isTrue: () => boolean): Promise<void> {
  for (let turn = 0; turn < 10_000 && !isTrue(); turn++) await new Promise<void>((resolve) => setImmediate(resolve))
}
