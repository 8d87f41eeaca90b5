import { createHash } from 'node:crypto'
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { sampleDeployment } from '@muster/cloud-agent/simulator/sample-deployment.ts'
import type { MeshNode } from '@muster/mesh/mesh.ts'
import { MeshError } from '@muster/mesh/mesh-error.ts'
import { type BackupClient, createBackupClient } from '@muster/mesh/rpc/backup-client.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { type Backup, BackupRequest, CHUNK_BYTES } from '@muster/protocol/wire/clusters/backups.ts'
import type { ClusterSlot } from '@muster/protocol/wire/clusters/clusters.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { createBackupHandler } from '../../src/backups/backup-handler.ts'
import type { Deployment } from '../../src/deployments/open-deployment.ts'

const signal = new AbortController().signal
const slotOf = (generation: number, cloud = 'north', service = 'head'): ClusterSlot => {
  return { service, cloud, slot: 0, generation }
}
const copyOf = (text: string, slot: ClusterSlot, takenAt = '2026-01-01T00:00:00Z'): Backup => {
  return { slot, takenAt, bytes: text.length, digest: createHash('sha256').update(text).digest('hex') }
}

let folder: string
let world: ReturnType<typeof createWorld>
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'muster-desk-'))
  world = createWorld()
})
afterEach(() => rmSync(folder, { recursive: true, force: true }))

/** Two agents and their machines. All are reachable unless listed in `silent`. */
function createWorld() {
  const clock = createVirtualClock()
  const members = new Map<string, ClusterSlot>()
  const silent = new Set<string>()
  const events: string[] = []
  const deaths = new Map<string, (request: BackupRequest) => boolean>()
  const nodeFor = (self: string): MeshNode => {
    const send: MeshNode['programs']['send'] = async (agent, _, request) => {
      const payload = decodeJson(BackupRequest, request)
      if (payload !== undefined && deaths.get(agent)?.(payload) === true) silent.add(agent)
      const handler = handlers[agent]
      if (handler === undefined || silent.has(agent)) throw new MeshError('unreachable', 'nobody is there')
      return await handler.handle(nodeFor(agent), request, self, signal)
    }
    const views = Array.from(members, ([peer, slot]) => ({ peer, slot }))
    return { programs: { send }, mesh: { cluster: 'clu_1', members: () => views } } as unknown as MeshNode
  }
  const handlerOf = (cloud: string) =>
    createBackupHandler({
      clock,
      log: silentLog,
      events: { add: ({ machine, text }) => void events.push(`${machine} ${text}`) },
      deploymentOf: () => deploymentIn(cloud),
      folderOf: () => join(folder, cloud),
    })
  const handlers: Record<string, ReturnType<typeof handlerOf>> = {
    north: handlerOf('north'),
    south: handlerOf('south'),
  }
  return {
    clock,
    silent,
    events,
    /** Kills an agent when it receives a matching request. */
    killAt: (agent: string, isFatal: (request: BackupRequest) => boolean) => void deaths.set(agent, isFatal),
    restart(agent: string) {
      deaths.delete(agent)
      silent.delete(agent)
      handlers[agent] = handlerOf(agent)
    },
    /** A machine whose certificate names this slot. */
    machine(slot: ClusterSlot): BackupClient {
      const peer = `${slot.service} ${slot.cloud} ${slot.generation}`
      members.set(peer, slot)
      return createBackupClient(nodeFor(peer).programs)
    },
  }
}

function deploymentIn(cloud: string): Deployment {
  const clouds = ['north', 'south'].map((name) => ({ name, agents: [{ peer: name, addresses: [] }] }))
  const services: Deployment['definition']['services'] = [
    { name: 'head', kind: 'singleton', context: 'head', keep: ['/queue'] },
    { name: 'cache', kind: 'per-cloud', context: 'cache', keep: ['/cache'] },
    { name: 'worker', kind: 'scalable' },
  ]
  return sampleDeployment({ cluster: 'clu_1', cloud, definition: { services, clouds } })
}

const store = (agent: string, text: string, slot: ClusterSlot, takenAt?: string) =>
  world.machine(slot).store(agent, copyOf(text, slot, takenAt), Buffer.from(text), signal)
const newest = (agent: string, slot: ClusterSlot, except: readonly string[] = []) =>
  world.machine(slot).newest(agent, slot, except, signal)

test('the next machine in a slot gets the newest backup of any agent, in any cloud', async () => {
  await store('north', 'old', slotOf(1))
  await store('south', 'newer', slotOf(1), '2026-01-02T00:00:00Z')
  const next = slotOf(2, 'south')
  for (const agent of ['north', 'south']) {
    const { copy } = await newest(agent, next)
    expect(copy).toEqual(copyOf('newer', slotOf(1), '2026-01-02T00:00:00Z'))
    const sealed = copy && (await world.machine(next).read(agent, next, copy, signal))
    expect(String(sealed)).toBe('newer')
  }
})

test('a per-cloud service has separate backups in each cloud', async () => {
  await store('north', 'mine', slotOf(1, 'north', 'cache'))
  expect(await newest('north', slotOf(2, 'south', 'cache'))).toEqual({ type: 'newest', isWaiting: false })
  expect((await newest('north', slotOf(2, 'north', 'cache'))).copy?.bytes).toBe(4)
})

test('a corrupted backup is reported and the older one is served; one that failed to open is not served again', async () => {
  await store('north', 'older', slotOf(1))
  await store('north', 'newer', slotOf(1), '2026-01-02T00:00:00Z')
  const { digest } = copyOf('newer', slotOf(1))
  writeFileSync(join(folder, 'north/copies/head.0', `${digest}.copy`), 'nEwer')
  expect((await newest('north', slotOf(2))).copy?.digest).toBe(copyOf('older', slotOf(1)).digest)
  expect(world.events).toEqual([expect.stringContaining("was corrupted on the agent's disk")])
  expect((await newest('north', slotOf(2), [copyOf('older', slotOf(1)).digest])).copy).toBeUndefined()
})

test('without a backup, a machine waits a while for unreachable agents, unless it is the first in its slot', async () => {
  world.silent.add('south')
  expect(await newest('north', slotOf(1))).toEqual({ type: 'newest', isWaiting: false })
  expect(await newest('north', slotOf(2))).toEqual({ type: 'newest', isWaiting: true })
  expect(world.events).toEqual([])
  await world.clock.advance(5 * 60_000)
  expect(await newest('north', slotOf(2))).toEqual({ type: 'newest', isWaiting: false })
  expect(world.events).toEqual([expect.stringContaining('the agent of south is unreachable')])
})

test('a machine that lost its local state does not get its own backup, because its disk is newer', async () => {
  await store('north', 'own', slotOf(2))
  expect((await newest('north', slotOf(2))).copy).toBeUndefined()
})

test("a machine can access only its own slot's backups, and a replaced machine cannot store any", async () => {
  await store('north', 'new', slotOf(2))
  const refused = { code: 'refused' }
  await expect(store('north', 'late', slotOf(1))).rejects.toMatchObject(refused)
  const cache = world.machine(slotOf(1, 'north', 'cache'))
  await expect(cache.newest('north', slotOf(3), [], signal)).rejects.toMatchObject(refused)
  await expect(cache.read('north', slotOf(2), copyOf('new', slotOf(2)), signal)).rejects.toMatchObject(refused)
  await expect(newest('north', slotOf(1, 'north', 'worker'))).rejects.toMatchObject(refused)
  await expect(cache.report('nobody', 'x', false, signal)).rejects.toMatchObject({ code: 'unreachable' })
  expect(readdirSync(join(folder, 'north/copies'))).toEqual(['head.0'])
})

const TWO_PIECES = 'x'.repeat(CHUNK_BYTES + 1)
const isSecondPiece = (request: BackupRequest) => 'offset' in request && request.offset > 0

test('after a crash between two chunks, an agent serves the previous backup and accepts the next, even at its slot limit', async () => {
  await store('north', 'before', slotOf(1))
  for (let slot = 1; slot < 15; slot += 1) await store('north', 'other', { ...slotOf(1, 'north', 'cache'), slot })
  const last = slotOf(1, 'north', 'cache')
  for (const slot of [slotOf(1), last]) {
    world.killAt('north', isSecondPiece)
    await expect(store('north', TWO_PIECES, slot)).rejects.toMatchObject({ code: 'unreachable' })
    world.restart('north')
  }
  expect((await newest('north', slotOf(2))).copy).toEqual(copyOf('before', slotOf(1)))
  await store('north', 'after', last)
  await expect(store('north', 'too many', { ...last, slot: 15 })).rejects.toMatchObject({ code: 'refused' })
})

test('a machine waits when the only agent with a backup crashes after listing it', async () => {
  await store('south', 'queue', slotOf(1))
  world.killAt('south', ({ type }) => type === 'read')
  expect(await newest('north', slotOf(2))).toEqual({ type: 'newest', isWaiting: true })
  world.restart('south')
  expect((await newest('north', slotOf(2))).copy).toEqual(copyOf('queue', slotOf(1)))
})

test('a fetched backup is still available to the next machine after the machine and the agents crash', async () => {
  await store('south', 'queue', slotOf(1))
  await newest('north', slotOf(2))
  world.silent.add('south')
  world.restart('north')
  const copy = copyOf('queue', slotOf(1))
  expect((await newest('north', slotOf(3))).copy).toEqual(copy)
  expect(String(await world.machine(slotOf(3)).read('north', slotOf(3), copy, signal))).toBe('queue')
})
