import { createHash } from 'node:crypto'
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createCopyDesk } from '@muster/cloud-agent/copies/copy-desk.ts'
import type { Deployment } from '@muster/cloud-agent/deployments/open-deployment.ts'
import { MeshError } from '@muster/mesh/fault.ts'
import type { MeshNode } from '@muster/mesh/mesh.ts'
import { type CopyRequests, createCopyRequests } from '@muster/mesh/node/copy-requests.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import type { ClusterSlot } from '@muster/protocol/wire/clusters.ts'
import { KeepQuestion, type KeptCopy, PIECE_BYTES } from '@muster/protocol/wire/kept-copies.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { sampleDeployment } from '../deployments/sample-deployment.ts'

const signal = new AbortController().signal
const slotOf = (generation: number, cloud = 'north', service = 'head'): ClusterSlot => {
  return { service, cloud, slot: 0, generation }
}
const copyOf = (text: string, slot: ClusterSlot, takenAt = '2026-01-01T00:00:00Z'): KeptCopy => {
  return { slot, takenAt, bytes: text.length, digest: createHash('sha256').update(text).digest('hex') }
}

let folder: string
let world: ReturnType<typeof createWorld>
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'muster-desk-'))
  world = createWorld()
})
afterEach(() => rmSync(folder, { recursive: true, force: true }))

/** Two agents and their machines, which reach each other unless one is silent. */
function createWorld() {
  const clock = createVirtualClock()
  const members = new Map<string, ClusterSlot>()
  const silent = new Set<string>()
  const events: string[] = []
  const deaths = new Map<string, (question: KeepQuestion) => boolean>()
  const nodeFor = (self: string): MeshNode => {
    const ask: MeshNode['programs']['ask'] = async (agent, _, request) => {
      const question = decodeJson(KeepQuestion, request)
      if (question !== undefined && deaths.get(agent)?.(question) === true) silent.add(agent)
      const desk = desks[agent]
      if (desk === undefined || silent.has(agent)) throw new MeshError('unreachable', 'nobody is there')
      return await desk.answer(nodeFor(agent), request, self, signal)
    }
    const views = Array.from(members, ([peer, slot]) => ({ peer, slot }))
    return { programs: { ask }, mesh: { cluster: 'clu_1', members: () => views } } as unknown as MeshNode
  }
  const deskOf = (cloud: string) =>
    createCopyDesk({
      clock,
      log: silentLog,
      events: { add: ({ machine, text }) => void events.push(`${machine} ${text}`) },
      deploymentOf: () => deploymentIn(cloud),
      folderOf: () => join(folder, cloud),
    })
  const desks: Record<string, ReturnType<typeof deskOf>> = { north: deskOf('north'), south: deskOf('south') }
  return {
    clock,
    silent,
    events,
    /** An agent dies when it is asked this. */
    killAt: (agent: string, isFatal: (question: KeepQuestion) => boolean) => void deaths.set(agent, isFatal),
    restart(agent: string) {
      deaths.delete(agent)
      silent.delete(agent)
      desks[agent] = deskOf(agent)
    },
    /** A machine of a place, as its certificate says. */
    machine(slot: ClusterSlot): CopyRequests {
      const peer = `${slot.service} ${slot.cloud} ${slot.generation}`
      members.set(peer, slot)
      return createCopyRequests(nodeFor(peer).programs)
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

test('the next machine of a place gets the newest copy of all agents, in whichever cloud it is', async () => {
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

test('places of a service in each cloud have copies of their own', async () => {
  await store('north', 'mine', slotOf(1, 'north', 'cache'))
  expect(await newest('north', slotOf(2, 'south', 'cache'))).toEqual({ type: 'newest', isWaiting: false })
  expect((await newest('north', slotOf(2, 'north', 'cache'))).copy?.bytes).toBe(4)
})

test('a damaged copy is told, and the older one given; one that could not be opened is not given again', async () => {
  await store('north', 'older', slotOf(1))
  await store('north', 'newer', slotOf(1), '2026-01-02T00:00:00Z')
  const { digest } = copyOf('newer', slotOf(1))
  writeFileSync(join(folder, 'north/copies/head.0', `${digest}.copy`), 'nEwer')
  expect((await newest('north', slotOf(2))).copy?.digest).toBe(copyOf('older', slotOf(1)).digest)
  expect(world.events).toEqual([expect.stringContaining('was damaged on the disk of the agent')])
  expect((await newest('north', slotOf(2), [copyOf('older', slotOf(1)).digest])).copy).toBeUndefined()
})

test('without any copy, a machine waits a while for agents that are silent; the first of its place does not', async () => {
  world.silent.add('south')
  expect(await newest('north', slotOf(1))).toEqual({ type: 'newest', isWaiting: false })
  expect(await newest('north', slotOf(2))).toEqual({ type: 'newest', isWaiting: true })
  expect(world.events).toEqual([])
  await world.clock.advance(5 * 60_000)
  expect(await newest('north', slotOf(2))).toEqual({ type: 'newest', isWaiting: false })
  expect(world.events).toEqual([expect.stringContaining('the agent of south is silent')])
})

test('a machine that has lost its notes does not get its own folders back: they are newer on its disk', async () => {
  await store('north', 'own', slotOf(2))
  expect((await newest('north', slotOf(2))).copy).toBeUndefined()
})

test('machines reach copies of their own place alone, and a former one adds nothing', async () => {
  await store('north', 'new', slotOf(2))
  const refused = { code: 'refused' }
  await expect(store('north', 'late', slotOf(1))).rejects.toMatchObject(refused)
  const cache = world.machine(slotOf(1, 'north', 'cache'))
  await expect(cache.newest('north', slotOf(3), [], signal)).rejects.toMatchObject(refused)
  await expect(cache.read('north', slotOf(2), copyOf('new', slotOf(2)), signal)).rejects.toMatchObject(refused)
  await expect(newest('north', slotOf(1, 'north', 'worker'))).rejects.toMatchObject(refused)
  await expect(cache.tell('nobody', 'x', false, signal)).rejects.toMatchObject({ code: 'unreachable' })
  expect(readdirSync(join(folder, 'north/copies'))).toEqual(['head.0'])
})

const TWO_PIECES = 'x'.repeat(PIECE_BYTES + 1)
const isSecondPiece = (question: KeepQuestion) => 'offset' in question && question.offset > 0

test('an agent that dies between two pieces gives the copy before, and takes the next one even in its last place', async () => {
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

test('a machine waits for the only agent with a copy when that one dies after it has named the copy', async () => {
  await store('south', 'queue', slotOf(1))
  world.killAt('south', ({ type }) => type === 'read')
  expect(await newest('north', slotOf(2))).toEqual({ type: 'newest', isWaiting: true })
  world.restart('south')
  expect((await newest('north', slotOf(2))).copy).toEqual(copyOf('queue', slotOf(1)))
})

test('a copy that was fetched for a machine is there for the next one when machine and agents die', async () => {
  await store('south', 'queue', slotOf(1))
  await newest('north', slotOf(2))
  world.silent.add('south')
  world.restart('north')
  const copy = copyOf('queue', slotOf(1))
  expect((await newest('north', slotOf(3))).copy).toEqual(copy)
  expect(String(await world.machine(slotOf(3)).read('north', slotOf(3), copy, signal))).toBe('queue')
})
