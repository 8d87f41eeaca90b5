import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Cloud } from '@muster/cloud-agent/cloud/cloud.ts'
import { CloudError } from '@muster/cloud-agent/cloud/cloud-error.ts'
import { placeName } from '@muster/cloud-agent/cloud/place-name.ts'
import { type Journal, openJournal } from '@muster/cloud-agent/journal/journal.ts'
import { createKeeper, type Keeper } from '@muster/cloud-agent/keeper/keeper.ts'
import { DEFAULT_LIMITS } from '@muster/cloud-agent/places/limits.ts'
import { memoryCloud } from '@muster/cloud-agent/simulator/memory-cloud.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { runServices } from '@muster/runtime/lifecycle/service.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { afterEach, beforeEach, expect, test } from 'vitest'

let folder: string
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'muster-keeper-'))
})
afterEach(() => rmSync(folder, { recursive: true, force: true }))

const SIZE = { flavor: 'small', cpus: 1, memoryMiB: 512 }

async function startKeeper(cloud: Cloud, journal: Journal) {
  const clock = createVirtualClock()
  const stop = new AbortController()
  const consoles: string[] = []
  const keeper = createKeeper({
    cloud,
    journal,
    clock,
    random: createSeededRandom(1),
    log: silentLog,
    agent: 'tester',
    listEveryMs: 60_000,
    silenceLimitMs: 180_000,
    limits: () => DEFAULT_LIMITS,
    hooks: {
      requestFor: async ({ name }) => ({
        flavor: 'small',
        image: 'debian',
        userData: new Secret(`token of ${name}`),
        isPublic: false,
        isSpot: false,
      }),
      tellMachine: () => undefined,
      onStrays: () => undefined,
      onChange: () => undefined,
      onConsole: (_, lines) => consoles.push(lines),
    },
  })
  const ended = runServices([keeper.service], { signal: stop.signal, stopTimeoutMs: 1000, clock, log: silentLog })
  const end = async () => {
    stop.abort()
    await ended
  }
  // The first list.
  await clock.advance(0)
  return { keeper, clock, consoles, stop: end }
}

function wish(keeper: Keeper, count: number): void {
  const services = [
    { service: 'worker', isFixed: false, isSingle: false, awaited: 0, count, dependsOn: [], build: 'one', size: SIZE },
  ]
  keeper.tell({
    type: 'wish',
    wish: { cluster: 'clu_1', cloud: 'here', services, drained: new Set() },
    facts: { isReady: () => true },
  })
}

const phases = (keeper: Keeper) => [...keeper.ledger().places.values()].map(({ phase }) => phase)

test('asks for what is wanted, keeps its requests, and deletes what is not wanted any more', async () => {
  const { cloud, created, instances } = memoryCloud()
  const journal = openJournal(join(folder, 'journal.db'))
  const { keeper, clock, stop } = await startKeeper(cloud, journal)
  wish(keeper, 3)
  await clock.advance(10_000)
  expect(phases(keeper)).toEqual(['booting', 'booting', 'booting'])
  const [order] = created
  expect(order?.userData.reveal()).toBe(`token of ${order?.mark.name}`)
  expect(journal.requestOf(order?.mark.name ?? '')).toContain('token of')
  wish(keeper, 0)
  await clock.advance(60_000)
  expect([keeper.ledger().places.size, instances.size]).toEqual([0, 0])
  await stop()
  journal.close()
})

test('after a restart it repeats the journalled request to the byte, and only where its answer is missing', async () => {
  const { cloud, created, instances } = memoryCloud()
  const path = join(folder, 'journal.db')
  const lost = new CloudError('ambiguous', 'the connection broke')
  const silent: Cloud = {
    ...cloud,
    create: async (order) => {
      created.push(order)
      throw lost
    },
  }
  const journal = openJournal(path)
  const first = await startKeeper(silent, journal)
  wish(first.keeper, 1)
  await first.clock.advance(1000)
  expect(phases(first.keeper)).toEqual(['ambiguous'])
  await first.stop()
  journal.close()

  const reopened = openJournal(path)
  const second = await startKeeper(cloud, reopened)
  await second.clock.advance(60_000)
  expect(phases(second.keeper)).toEqual(['booting'])
  expect(created.length).toBeGreaterThan(1)
  expect(new Set(created.map(({ userData }) => userData.reveal())).size).toBe(1)
  expect(instances.size).toBe(1)
  await second.stop()
  reopened.close()
})

test('creates nothing while the journal cannot be written, and goes on afterwards', async () => {
  const { cloud, created } = memoryCloud()
  const journal = openJournal(join(folder, 'journal.db'))
  let isFull = true
  const full: Journal = {
    ...journal,
    save(before, after) {
      if (isFull) throw new Error('database or disk is full')
      journal.save(before, after)
    },
  }
  const { keeper, clock, stop } = await startKeeper(cloud, full)
  wish(keeper, 1)
  await clock.advance(30_000)
  expect(created).toEqual([])
  isFull = false
  wish(keeper, 1)
  await clock.advance(600_000)
  wish(keeper, 1)
  await clock.advance(60_000)
  expect(phases(keeper)).toEqual(['booting'])
  await stop()
  journal.close()
})

test('ends at once, though the cloud has never listed its machines', async () => {
  const { cloud } = memoryCloud()
  const journal = openJournal(join(folder, 'journal.db'))
  const list = () => Promise.reject(new CloudError('unavailable', 'it is down'))
  const { clock, stop } = await startKeeper({ ...cloud, list }, journal)
  await clock.advance(60_000)
  await stop()
  journal.close()
})

test('asks for nothing before the cloud has listed what an agent before it has left, and then keeps that', async () => {
  const { cloud, created, instances } = memoryCloud()
  const slot = { service: 'worker', cloud: 'here', slot: 0, generation: 4 }
  const mark = { name: placeName('clu_1', slot), agent: 'tester' }
  const former = { id: 'former', mark, state: 'running', failure: undefined, addresses: [], createdAt: 0 } as const
  instances.set(former.id, former)
  const journal = openJournal(join(folder, 'journal.db'))
  let isDown = true
  const list = async () => {
    if (isDown) throw new CloudError('unavailable', 'it is down')
    return [...instances.values()]
  }
  const { keeper, clock, stop } = await startKeeper({ ...cloud, list }, journal)
  keeper.tell({ type: 'deployed', cluster: 'clu_1' })
  wish(keeper, 1)
  await clock.advance(60_000)
  expect([created.length, keeper.ledger().places.size]).toEqual([0, 0])
  isDown = false
  await clock.advance(10_000)
  wish(keeper, 1)
  await clock.advance(120_000)
  expect([...instances.values()].map(({ id }) => id)).toEqual([former.id])
  expect(keeper.ledger().places.get(mark.name)).toMatchObject({ phase: 'joined', instance: former.id, slot })
  await stop()
  journal.close()
})

test('replaces a machine that was deleted by hand, and keeps one whose mark was taken away until it is not wanted', async () => {
  const { cloud, created, instances } = memoryCloud()
  const journal = openJournal(join(folder, 'journal.db'))
  const { keeper, clock, stop } = await startKeeper(cloud, journal)
  wish(keeper, 2)
  await clock.advance(150_000)
  const [deleted = '', [unmarked, instance] = []] = [[...instances.keys()][0], [...instances][1]]
  if (unmarked !== undefined && instance !== undefined) instances.set(unmarked, { ...instance, mark: undefined })
  instances.delete(deleted)
  await clock.advance(70_000)
  wish(keeper, 2)
  await clock.advance(10_000)
  expect(created).toHaveLength(3)
  expect([...instances.keys()]).toEqual([unmarked, `vm of ${created[2]?.mark.name}`])
  expect(phases(keeper)).toEqual(['booting', 'booting'])
  wish(keeper, 0)
  await clock.advance(60_000)
  expect([keeper.ledger().places.size, instances.size]).toEqual([0, 0])
  await stop()
  journal.close()
})

test('started with the credentials of another account, it takes no machine for lost', async () => {
  const { cloud, created } = memoryCloud()
  const path = join(folder, 'journal.db')
  const journal = openJournal(path)
  const first = await startKeeper(cloud, journal)
  wish(first.keeper, 2)
  await first.clock.advance(150_000)
  await first.stop()
  journal.close()

  const reopened = openJournal(path)
  const other = memoryCloud()
  const account = async () => ({ id: 'somebody else', region: undefined })
  const second = await startKeeper({ ...other.cloud, account }, reopened)
  await second.clock.advance(600_000)
  wish(second.keeper, 2)
  await second.clock.advance(60_000)
  expect([created.length, other.created.length, second.keeper.ledger().places.size]).toEqual([2, 0, 2])
  expect(second.keeper.ledger().alarm?.reason).toBe('other-account')
  await second.stop()
  reopened.close()
})
