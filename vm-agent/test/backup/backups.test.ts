import { mkdirSync, mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { MeshError } from '@muster/mesh/mesh-error.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { type Backup, BackupRequest, type BackupResponse } from '@muster/protocol/wire/clusters/backups.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { createBackupService } from '../../src/backup/backup-service.ts'
import { restoreBackup } from '../../src/backup/restore-backup.ts'
import { type BackupDeps, type BackupSession, createFolderBackup } from '../../src/backup/upload-backup.ts'

const kept = { folders: ['/queue'], key: 'ab'.repeat(32) }
const signal = new AbortController().signal

let folder: string
let agents: ReturnType<typeof createAgents>
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'muster-copies-'))
  agents = createAgents()
})
afterEach(() => rmSync(folder, { recursive: true, force: true }))

/** Cloud agents `near`, `far-1` and `far-2`, as seen by a machine in the cloud of `near`. */
function createAgents() {
  const stored: { readonly agent: string; readonly copy: Backup; readonly sealed: Buffer }[] = []
  const silent = new Set<string>()
  const reported: string[] = []
  /** Request types that get no response, as if the agent had died or rejected them. */
  const unanswered = new Set<BackupRequest['type']>()
  const response = (agent: string, request: BackupRequest): BackupResponse => {
    switch (request.type) {
      case 'store': {
        const sealed = Buffer.from(request.piece, 'base64url')
        stored.unshift({ agent, copy: request.copy, sealed })
        return { type: 'store', offset: sealed.length }
      }
      case 'newest': {
        const found = stored.find((one) => one.agent === agent && !request.except.includes(one.copy.digest))
        return { type: 'newest', isWaiting: false, ...(found === undefined ? {} : { copy: found.copy }) }
      }
      case 'read': {
        const found = stored.find(({ copy }) => copy.digest === request.digest)
        return { type: 'read', piece: found?.sealed.toString('base64url') ?? '' }
      }
      case 'event':
        reported.push(request.text)
        return { type: 'event' }
    }
  }
  const send = async (agent: string, _: unknown, request: Uint8Array) => {
    const decoded = decodeJson(BackupRequest, request)
    if (decoded === undefined) throw new Error('not a question about copies')
    if (silent.has(agent) || unanswered.has(decoded.type)) throw new MeshError('unreachable', 'nobody is there')
    return new TextEncoder().encode(JSON.stringify(response(agent, decoded)))
  }
  const slot = { service: 'head', cloud: 'here', slot: 0, generation: 2 }
  const clouds = [
    { name: 'here', agents: [{ peer: 'near' }] },
    { name: 'there', agents: [{ peer: 'far-1' }, { peer: 'far-2' }] },
  ]
  const mesh = {
    membership: () => ({ slot, issuer: 'near' }),
    phase: () => ({ phase: 'member' }),
    definition: () => ({ clouds }),
  }
  const session = { mesh, node: { programs: { send } } } as unknown as BackupSession
  return {
    session,
    slot,
    silent,
    unanswered,
    reported,
    stored,
    holders: () => stored.splice(0).map(({ agent }) => agent),
  }
}

/** The slot's next machine. Its files were all written long ago. */
function machine(name: string) {
  agents.slot.generation += 1
  const root = join(folder, name)
  mkdirSync(join(root, 'queue'), { recursive: true })
  const clock = createVirtualClock(Date.UTC(2100, 0, 1))
  const deps = { clock, random: systemRandom, log: silentLog, root }
  const copy = createFolderBackup(deps)
  return {
    ...{ root, clock },
    write: (text: string) => writeFileSync(join(root, 'queue/jobs'), text),
    read: () => readFileSync(join(root, 'queue/jobs'), 'utf8'),
    copy: (what = kept) => copy(agents.session, what, signal),
    restore: () => restoreBackup(deps, kept, () => agents.session, signal),
    drain: () => startService(deps, true),
    run: () => startService(deps, false),
  }
}

/** The backup service of a machine's agent. */
function startService(deps: BackupDeps, isDraining: boolean) {
  const membership = { session: () => agents.session }
  const reported = { backupSpec: () => kept, isDraining: () => isDraining, onAssignment: () => () => undefined }
  const { service, isPending, problem } = createBackupService({ ...deps, membership, ...reported })
  const stop = new AbortController()
  const ended = service.run({ signal: stop.signal, ready: () => undefined })
  return {
    isPending,
    problem,
    async [Symbol.asyncDispose]() {
      stop.abort()
      await ended
    },
  }
}

test('each change is backed up in this cloud and one other, with a fallback agent if one is gone', async () => {
  const head = machine('head')
  head.write('1')
  await head.copy()
  expect(agents.holders()).toEqual(['far-1', 'near'])
  await head.copy()
  expect(agents.holders()).toEqual([])
  agents.silent.add('far-1')
  head.write('12')
  await head.copy()
  expect(agents.holders()).toEqual(['far-2', 'near'])
  agents.silent.delete('far-1')
  agents.silent.add('near')
  head.write('123')
  await head.copy()
  expect(agents.holders()).toEqual(['far-2'])
  agents.silent.clear()
  await head.copy()
  expect(agents.holders()).toEqual(['near'])
  await head.copy({ ...kept, key: 'cd'.repeat(32) })
  expect(agents.holders()).toEqual(['far-2', 'near'])
})

test('the next machine gets the newest backup that can be decrypted, and its owner is notified of any loss', async () => {
  const head = machine('head')
  head.write('old')
  await head.copy()
  head.write('new')
  await head.copy({ ...kept, key: 'cd'.repeat(32) })
  const next = machine('next')
  await next.restore()
  expect(next.read()).toBe('old')
  expect(agents.reported).toEqual([
    expect.stringMatching(/^cannot use its backup from 2100/),
    expect.stringMatching(/^restored the previous machine's backup from 2100.*later changes are lost$/),
  ])
})

test('a machine waits for its agent, and starts as it is if there is no backup', async () => {
  agents.silent.add('near')
  const next = machine('next')
  next.write('own')
  let isDone = false
  const restored = next.restore().then(() => {
    isDone = true
  })
  await next.clock.advance(20_000)
  expect(isDone).toBe(false)
  agents.silent.clear()
  await next.clock.advance(60_000)
  await restored
  expect([next.read(), agents.reported]).toEqual(['own', []])
})

test('folders that cannot be backed up are reported once', async () => {
  const head = machine('head')
  head.write('')
  truncateSync(join(head.root, 'queue/jobs'), 65 * 1024 * 1024)
  await head.copy()
  await head.copy()
  expect(agents.reported).toEqual([expect.stringMatching(/^could not back up its folders: .*65 MiB.*\/queue\/jobs/)])
  expect(agents.holders()).toEqual([])
})

/** Advances virtual time until real file I/O has finished. */
const passUntil = (clock: ReturnType<typeof createVirtualClock>, isOver: () => boolean) =>
  expect.poll(() => clock.advance(5_000).then(isOver), { interval: 1 }).toBe(true)

test('backups that keep failing are a problem until one succeeds', async () => {
  const head = machine('head')
  head.write('')
  truncateSync(join(head.root, 'queue/jobs'), 65 * 1024 * 1024)
  const startedAt = head.clock.now()
  await using backups = head.run()
  await passUntil(head.clock, () => backups.problem() !== undefined)
  expect(backups.problem()).toMatch(/^its backups are failing: .*65 MiB/)
  expect(head.clock.now() - startedAt).toBeGreaterThan(60_000)
  agents.unanswered.add('store')
  head.write('jobs')
  await passUntil(head.clock, () => backups.problem()?.includes('its cloud agent does not accept them') === true)
  agents.unanswered.clear()
  await passUntil(head.clock, () => backups.problem() === undefined)
})

test('a machine waits for an agent that dies after listing the backup', async () => {
  const head = machine('head')
  head.write('jobs')
  await head.copy()
  agents.unanswered.add('read')
  const next = machine('next')
  next.write('own')
  const restored = next.restore()
  await next.clock.advance(20_000)
  expect(next.read()).toBe('own')
  agents.unanswered.clear()
  await next.clock.advance(60_000)
  await restored
  expect(next.read()).toBe('jobs')
})

test('a head whose agent died between two uploads sends the backup to both holders after a restart', async () => {
  const head = machine('head')
  head.write('jobs')
  for (const agent of ['far-1', 'far-2']) agents.silent.add(agent)
  await head.copy()
  expect(agents.holders()).toEqual(['near'])
  agents.silent.clear()
  await machine('head').copy()
  expect(agents.holders()).toEqual(['far-1', 'near'])
})

test('a machine is not drained while the agent that must store its final backup is down', async () => {
  const head = machine('head')
  head.write('1')
  agents.silent.add('near')
  await using keep = head.drain()
  // Once a second copy exists elsewhere, the first attempt must be over.
  await passUntil(head.clock, () => agents.stored.length === 1)
  head.write('12')
  await passUntil(head.clock, () => agents.stored.length > 1)
  expect(keep.isPending()).toBe(true)
  agents.silent.clear()
  await passUntil(head.clock, () => !keep.isPending())
  expect(agents.holders()).toContain('near')
})

test('a machine whose final backup is rejected is still drained, and its owner is notified', async () => {
  const head = machine('head')
  head.write('jobs')
  agents.unanswered.add('store')
  await using keep = head.drain()
  await passUntil(head.clock, () => !keep.isPending())
  expect(agents.reported).toEqual([expect.stringContaining('final backup')])
})

test('a machine never restores its own backup over its newer files', async () => {
  const head = machine('head')
  head.write('old')
  await head.copy()
  head.write('new')
  await head.restore()
  expect(head.read()).toBe('new')
})
