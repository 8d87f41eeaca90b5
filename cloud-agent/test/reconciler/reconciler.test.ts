import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Cloud } from '@muster/clouds/cloud/cloud.ts'
import { CloudError } from '@muster/clouds/cloud/cloud-error.ts'
import { instanceName } from '@muster/clouds/cloud/instance-name.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { aborted } from '@muster/runtime/async/aborted.ts'
import { runServices } from '@muster/runtime/lifecycle/service.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { memoryCloud } from '../../simulator/memory-cloud.ts'
import { cloudProblems } from '../../src/coordinator-sync/cloud-problems.ts'
import { eventOfChange } from '../../src/events/instance-events.ts'
import { type Journal, openJournal } from '../../src/journal/journal.ts'
import { DEFAULT_LIMITS } from '../../src/lifecycle/limits.ts'
import { createReconciler, type Reconciler } from '../../src/reconciler/reconciler.ts'

let folder: string
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'muster-keeper-'))
})
afterEach(() => rmSync(folder, { recursive: true, force: true }))

const SIZE = { flavor: 'small', cpus: 1, memoryMiB: 512, price: { amount: 0.25, currency: 'EUR' } }

async function startReconciler(cloud: Cloud, journal: Journal) {
  const clock = createVirtualClock()
  const stop = new AbortController()
  const consoles: string[] = []
  const problems: string[] = []
  const notified: string[] = []
  const reconciler = createReconciler({
    cloud,
    journal,
    clock,
    random: createSeededRandom(1),
    log: silentLog,
    agentTag: 'tester',
    listIntervalMs: 60_000,
    livenessTimeoutMs: 180_000,
    limits: () => DEFAULT_LIMITS,
    hooks: {
      launchSpecFor: async ({ name }) => ({
        flavor: 'small',
        image: 'debian',
        userData: new Secret(`token of ${name}`),
        isPublic: false,
        isSpot: false,
      }),
      notifyMachine: (_, effect) => void notified.push(effect),
      onOrphans: () => undefined,
      onChange(change) {
        const event = eventOfChange(change, clock.now())
        if (event?.isProblem === true) problems.push(event.text)
      },
      onConsole: (_, lines) => consoles.push(lines),
    },
  })
  const ended = runServices([reconciler.service], { signal: stop.signal, stopTimeoutMs: 1000, clock, log: silentLog })
  const end = async () => {
    stop.abort()
    await ended
  }
  // Let the first list complete.
  await clock.advance(0)
  return { reconciler, clock, consoles, problems, notified, stop: end }
}

function desired(reconciler: Reconciler, count: number): void {
  const services = [
    {
      service: 'worker',
      isFixed: false,
      isSingleton: false,
      notReadyElsewhere: 0,
      count,
      dependsOn: [],
      specHash: 'one',
      size: SIZE,
    },
  ]
  reconciler.dispatch({
    type: 'desired-state',
    desired: { cluster: 'clu_1', cloud: 'here', services, cordoned: new Set() },
    readiness: { isReady: () => true },
  })
}

const phases = (reconciler: Reconciler) => [...reconciler.state().records.values()].map(({ phase }) => phase)

test('creates the desired machines, journals their requests, and deletes those no longer needed', async () => {
  const { cloud, created, instances } = memoryCloud()
  const journal = openJournal(join(folder, 'journal.db'))
  const { reconciler, clock, stop } = await startReconciler(cloud, journal)
  desired(reconciler, 3)
  await clock.advance(10_000)
  expect(phases(reconciler)).toEqual(['booting', 'booting', 'booting'])
  const [order] = created
  expect(order?.userData.reveal()).toBe(`token of ${order?.tags.name}`)
  expect(journal.requestOf(order?.tags.name ?? '')).toContain('token of')
  desired(reconciler, 0)
  await clock.advance(60_000)
  expect([reconciler.state().records.size, instances.size]).toEqual([0, 0])
  await stop()
  journal.close()
})

test('asks a member to drain before it deletes it, and then releases what belonged to it', async () => {
  const { cloud, instances } = memoryCloud()
  const released: string[] = []
  const journal = openJournal(join(folder, 'journal.db'))
  const { reconciler, clock, notified, stop } = await startReconciler(
    { ...cloud, release: async ({ name }) => void released.push(name) },
    journal,
  )
  desired(reconciler, 1)
  await clock.advance(10_000)
  const [record = ''] = reconciler.state().records.keys()
  reconciler.dispatch({
    type: 'record',
    update: { record, event: { type: 'joined', peer: 'peer', address: undefined, isWorker: true } },
  })
  for (const count of [0, 1, 0]) {
    desired(reconciler, count)
    await clock.advance(1000)
  }
  expect([notified, instances.size, released]).toEqual([['drain', 'resume', 'drain'], 1, []])
  reconciler.dispatch({ type: 'record', update: { record, event: { type: 'drained' } } })
  await clock.advance(10_000)
  expect([instances.size, released]).toEqual([0, [record]])
  await stop()
  journal.close()
})

test('deletes the duplicate of a machine at the next poll', async () => {
  const { cloud, instances } = memoryCloud()
  const journal = openJournal(join(folder, 'journal.db'))
  const { reconciler, clock, stop } = await startReconciler(cloud, journal)
  desired(reconciler, 1)
  await clock.advance(10_000)
  const originals = [...instances.values()]
  for (const original of originals) instances.set('duplicate', { ...original, id: 'duplicate' })
  await clock.advance(120_000)
  expect([...instances.values()]).toEqual(originals)
  await stop()
  journal.close()
})

test('finds a machine whose create response was lost, even if lists omit it', async () => {
  const { cloud, created } = memoryCloud()
  const forgetful: Cloud = {
    ...cloud,
    list: async () => [],
    async create(request, signal) {
      await cloud.create(request, signal)
      throw new CloudError('ambiguous', 'The response was lost')
    },
  }
  const journal = openJournal(join(folder, 'journal.db'))
  const { reconciler, clock, stop } = await startReconciler(forgetful, journal)
  desired(reconciler, 1)
  await clock.advance(60_000)
  expect([phases(reconciler), created.length]).toEqual([['booting'], 1])
  await stop()
  journal.close()
})

test('drops the retries that were queued behind a slow deletion, once the machine is gone', async () => {
  const { cloud, instances } = memoryCloud()
  const response = Promise.withResolvers<void>()
  const deleted: string[] = []
  const slow: Cloud = {
    ...cloud,
    async delete(id, signal) {
      deleted.push(id)
      await response.promise
      await cloud.delete(id, signal)
    },
  }
  const journal = openJournal(join(folder, 'journal.db'))
  const { reconciler, clock, stop } = await startReconciler(slow, journal)
  desired(reconciler, 1)
  await clock.advance(10_000)
  const ids = [...instances.keys()]
  desired(reconciler, 0)
  await clock.advance(30_000)
  response.resolve()
  await clock.advance(60_000)
  expect([deleted, phases(reconciler)]).toEqual([ids, []])
  await stop()
  journal.close()
})

test('after a restart, retries the journaled request byte for byte, and only if its response was lost', async () => {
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
  const first = await startReconciler(silent, journal)
  desired(first.reconciler, 1)
  await first.clock.advance(1000)
  expect(phases(first.reconciler)).toEqual(['ambiguous'])
  await first.stop()
  journal.close()

  const reopened = openJournal(path)
  const second = await startReconciler(cloud, reopened)
  await second.clock.advance(60_000)
  expect(phases(second.reconciler)).toEqual(['booting'])
  expect(created.length).toBeGreaterThan(1)
  expect(new Set(created.map(({ userData }) => userData.reveal())).size).toBe(1)
  expect(instances.size).toBe(1)
  await second.stop()
  reopened.close()
})

test('creates nothing while the journal cannot be written, and resumes afterward', async () => {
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
  const { reconciler, clock, stop } = await startReconciler(cloud, full)
  desired(reconciler, 1)
  await clock.advance(30_000)
  expect(created).toEqual([])
  isFull = false
  desired(reconciler, 1)
  await clock.advance(600_000)
  desired(reconciler, 1)
  await clock.advance(60_000)
  expect(phases(reconciler)).toEqual(['booting'])
  await stop()
  journal.close()
})

test('stops immediately, even if listing has never succeeded', async () => {
  const { cloud } = memoryCloud()
  const journal = openJournal(join(folder, 'journal.db'))
  const list = () => Promise.reject(new CloudError('unavailable', 'it is down'))
  const { clock, stop } = await startReconciler({ ...cloud, list }, journal)
  await clock.advance(60_000)
  await stop()
  journal.close()
})

test('creates nothing before the first list, then adopts the machines of a previous agent', async () => {
  const { cloud, created, instances } = memoryCloud()
  const slot = { service: 'worker', cloud: 'here', slot: 0, generation: 4 }
  const tags = { name: instanceName('clu_1', slot), agent: 'tester' }
  const former = { id: 'former', tags, state: 'running', failure: undefined, addresses: [], createdAt: 0 } as const
  instances.set(former.id, former)
  const journal = openJournal(join(folder, 'journal.db'))
  let isDown = true
  const list = async () => {
    if (isDown) throw new CloudError('unavailable', 'it is down')
    return [...instances.values()]
  }
  const { reconciler, clock, stop } = await startReconciler({ ...cloud, list }, journal)
  reconciler.dispatch({ type: 'deployed', cluster: 'clu_1' })
  desired(reconciler, 1)
  await clock.advance(60_000)
  expect([created.length, reconciler.state().records.size]).toEqual([0, 0])
  isDown = false
  await clock.advance(10_000)
  desired(reconciler, 1)
  await clock.advance(120_000)
  expect([...instances.values()].map(({ id }) => id)).toEqual([former.id])
  expect(reconciler.state().records.get(tags.name)).toMatchObject({ phase: 'joined', instance: former.id, slot })
  await stop()
  journal.close()
})

test('replaces a manually deleted machine, and keeps an untagged one until it is no longer needed', async () => {
  const { cloud, created, instances } = memoryCloud()
  const journal = openJournal(join(folder, 'journal.db'))
  const { reconciler, clock, stop } = await startReconciler(cloud, journal)
  desired(reconciler, 2)
  await clock.advance(150_000)
  const [deleted = '', [untagged, instance] = []] = [[...instances.keys()][0], [...instances][1]]
  if (untagged !== undefined && instance !== undefined) instances.set(untagged, { ...instance, tags: undefined })
  instances.delete(deleted)
  await clock.advance(70_000)
  desired(reconciler, 2)
  await clock.advance(10_000)
  expect(created).toHaveLength(3)
  expect([...instances.keys()]).toEqual([untagged, `vm of ${created[2]?.tags.name}`])
  expect(phases(reconciler)).toEqual(['booting', 'booting'])
  desired(reconciler, 0)
  await clock.advance(60_000)
  expect([reconciler.state().records.size, instances.size]).toEqual([0, 0])
  await stop()
  journal.close()
})

test("treats no machine as lost when started with another account's credentials", async () => {
  const { cloud, created } = memoryCloud()
  const path = join(folder, 'journal.db')
  const journal = openJournal(path)
  const first = await startReconciler(cloud, journal)
  desired(first.reconciler, 2)
  await first.clock.advance(150_000)
  await first.stop()
  journal.close()

  const reopened = openJournal(path)
  const other = memoryCloud()
  const account = async () => ({ id: 'somebody else', region: undefined })
  const second = await startReconciler({ ...other.cloud, account }, reopened)
  await second.clock.advance(600_000)
  desired(second.reconciler, 2)
  await second.clock.advance(60_000)
  expect([created.length, other.created.length, second.reconciler.state().records.size]).toEqual([2, 0, 2])
  expect(second.reconciler.state().alarm?.reason).toBe('other-account')
  await second.stop()
  reopened.close()
})

test.each([
  ['refuses', 'refuses the deletion: the instance is locked'],
  ['ignores', 'accepted the deletion but has not finished it'],
])('a deletion that the cloud %s is retried for hours, and reported once with its cost', async (how, cause) => {
  const { cloud, instances } = memoryCloud()
  let [attempts, isBroken] = [0, true]
  const stubborn: Cloud = {
    ...cloud,
    async delete(id, signal) {
      attempts += 1
      if (!isBroken) return await cloud.delete(id, signal)
      if (how === 'refuses') throw new CloudError('denied', `the instance is locked (request ${attempts})`)
    },
  }
  const journal = openJournal(join(folder, 'journal.db'))
  const { reconciler, clock, problems, stop } = await startReconciler(stubborn, journal)
  desired(reconciler, 1)
  await clock.advance(10_000)
  desired(reconciler, 0)
  await clock.advance(3 * 3_600_000)
  // About once every five minutes.
  expect(attempts).toBeGreaterThan(30)
  expect(attempts).toBeLessThan(50)
  const text = expect.stringMatching(new RegExp(`${cause}.*still costs 0.25 EUR per hour`))
  expect(problems).toEqual([text])
  expect(cloudProblems(reconciler.state(), undefined, clock.now())).toMatchObject([
    { code: 'delete-failing', message: text },
  ])
  isBroken = false
  await clock.advance(360_000)
  expect([instances.size, cloudProblems(reconciler.state(), undefined, clock.now())]).toEqual([0, []])
  await stop()
  journal.close()
})

test('a deployment that clears a backoff launches only the machines that it still desires', async () => {
  const { cloud, created } = memoryCloud()
  let isBroken = true
  const picky: Cloud = {
    ...cloud,
    create: (request, signal) =>
      isBroken ? Promise.reject(new CloudError('invalid', 'no such image')) : cloud.create(request, signal),
  }
  const journal = openJournal(join(folder, 'journal.db'))
  const { reconciler, clock, stop } = await startReconciler(picky, journal)
  for (const _pass of [1, 2]) {
    desired(reconciler, 2)
    await clock.advance(10_000)
  }
  expect(phases(reconciler)).toEqual(['pending', 'pending'])
  isBroken = false
  reconciler.dispatch({ type: 'deployed', cluster: 'clu_1' })
  await clock.advance(100)
  desired(reconciler, 1)
  await clock.advance(10_000)
  expect(created).toHaveLength(1)
  await stop()
  journal.close()
})

test('a driver cannot create a resource whose reservation is not in the journal', async () => {
  const { cloud, created } = memoryCloud()
  const journal = openJournal(join(folder, 'journal.db'))
  const create: Cloud['create'] = async (request, signal) => {
    journal.close()
    await request.reserve({ port: 'port-1' })
    return await cloud.create(request, signal)
  }
  const { reconciler, clock, stop } = await startReconciler({ ...cloud, create }, journal)
  desired(reconciler, 1)
  await clock.advance(5_000)
  expect([phases(reconciler), created]).toEqual([['ambiguous'], []])
  await stop()
})

test('no machine is forgotten when the credentials change to those of another account', async () => {
  const { cloud, instances } = memoryCloud()
  const journal = openJournal(join(folder, 'journal.db'))
  let id = 'physics'
  const account = async () => ({ id, region: undefined })
  const { reconciler, clock, stop } = await startReconciler({ ...cloud, account }, journal)
  desired(reconciler, 1)
  await clock.advance(150_000)
  id = 'somebody else'
  instances.clear()
  await clock.advance(120_000)
  expect(phases(reconciler)).toEqual(['booting'])
  await stop()
  journal.close()
})

test('an agent that stops during a create request does not create a second instance after its restart', async () => {
  const { cloud, created } = memoryCloud()
  const traits = { ...cloud.traits, isCreateRepeatable: false }
  const journal = openJournal(join(folder, 'journal.db'))
  const create: Cloud['create'] = async (request, signal) => {
    await cloud.create(request, signal)
    await aborted(signal)
    throw signal.reason
  }
  const first = await startReconciler({ ...cloud, traits, create }, journal)
  desired(first.reconciler, 1)
  await first.clock.advance(1000)
  await first.stop()
  const second = await startReconciler({ ...cloud, traits, list: async () => [] }, journal)
  await second.clock.advance(30_000)
  expect([phases(second.reconciler), created.length]).toEqual([['booting'], 1])
  await second.stop()
  journal.close()
})

test('deletes machines even while the journal cannot be written', async () => {
  const { cloud, instances } = memoryCloud()
  const journal = openJournal(join(folder, 'journal.db'))
  const failing = { ...journal }
  const { reconciler, clock, stop } = await startReconciler(cloud, failing)
  desired(reconciler, 1)
  await clock.advance(10_000)
  expect(instances.size).toBe(1)
  failing.save = () => {
    throw new Error('database or disk is full')
  }
  desired(reconciler, 0)
  await clock.advance(10_000)
  expect(instances.size).toBe(0)
  await stop()
  journal.close()
})

test('checks whose credentials it has when most machines are missing', async () => {
  const { cloud, instances } = memoryCloud()
  const journal = openJournal(join(folder, 'journal.db'))
  let id = 'physics'
  const { reconciler, clock, stop } = await startReconciler(
    { ...cloud, account: async () => ({ id, region: undefined }) },
    journal,
  )
  desired(reconciler, 5)
  await clock.advance(300_000)
  id = 'chemistry'
  instances.clear()
  await clock.advance(120_000)
  expect(reconciler.state().alarm?.reason).toBe('other-account')
  await stop()
  journal.close()
})
