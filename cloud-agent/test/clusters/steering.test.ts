import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { rememberInstances } from '@muster/cloud-agent/cloud/seen-instances.ts'
import { createSteering } from '@muster/cloud-agent/clusters/steering.ts'
import { openJournal } from '@muster/cloud-agent/journal/journal.ts'
import { createKeeper } from '@muster/cloud-agent/keeper/keeper.ts'
import { DEFAULT_LIMITS } from '@muster/cloud-agent/places/limits.ts'
import { openScalingTargets } from '@muster/cloud-agent/scaling/scaling-targets.ts'
import { memoryCloud } from '@muster/cloud-agent/simulator/memory-cloud.ts'
import type { MeshNode } from '@muster/mesh/mesh.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { createBell } from '@muster/runtime/async/bell.ts'
import { runServices } from '@muster/runtime/lifecycle/service.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { expect, onTestFinished, test } from 'vitest'
import { sampleDeployment } from '../deployments/sample-deployment.ts'
import { machines } from '../deployments/signed-deployment.ts'
import { SAMPLE_SIZE } from '../places/sample-place.ts'

const MINUTE = 60_000
const deploymentOf = (workers: number) =>
  sampleDeployment({
    definition: {
      services: [{ name: 'worker', kind: 'scalable', max: 9, drainSeconds: 15 * 60 }],
      clouds: [{ name: 'here' }],
    },
    machines: [machines('worker', workers)],
  })

function openKeeper(clock: Clock) {
  const folder = mkdtempSync(join(tmpdir(), 'muster-steering-'))
  const journal = openJournal(join(folder, 'journal.db'))
  onTestFinished(() => {
    journal.close()
    rmSync(folder, { recursive: true })
  })
  const { cloud, instances } = memoryCloud()
  const request = { flavor: 'small', image: 'debian', userData: new Secret('token'), isPublic: false, isSpot: false }
  const ignore = () => undefined
  const keeper = createKeeper({
    ...{ cloud, journal, clock, random: createSeededRandom(1), log: silentLog, agent: 'tester' },
    ...{ listEveryMs: MINUTE, silenceLimitMs: 3 * MINUTE, limits: () => DEFAULT_LIMITS },
    hooks: {
      requestFor: async () => request,
      tellMachine: ignore,
      onStrays: ignore,
      onChange: ignore,
      onConsole: ignore,
    },
  })
  return { keeper, instances, seen: rememberInstances(cloud, ignore), scaling: openScalingTargets(journal) }
}

/** An agent whose machines join at once, and never finish their work. All but the first always answer. */
function startAgent() {
  const clock = createVirtualClock()
  const { instances, ...parts } = openKeeper(clock)
  const places = () => [...parts.keeper.ledger().places.values()]
  const wanted = { workers: 2 }
  const first = { status: 'alive', health: 'passing' }
  const events: unknown[] = []
  const members = () =>
    places().flatMap(({ name, slot, instance }) =>
      instance ? [{ peer: name, slot, status: slot.slot === 0 ? first.status : 'alive' }] : [],
    )
  const resolve = () => [{ owner: places()[0]?.name, health: first.health }]
  const node = { mesh: { members, resolve }, publish: () => undefined } as unknown as MeshNode
  const steering = createSteering({
    ...{ ...parts, clock, changed: createBell() },
    clusters: { nodeOf: () => node },
    assignments: { wordOf: () => ({ at: clock.now(), context: undefined, summary: undefined }) },
    offers: { flavors: () => [SAMPLE_SIZE], current: () => undefined },
    events: { add: (event) => void events.push(event) },
    elsewhere: { count: () => 0 },
    deployments: { all: () => new Map([['clu_1', deploymentOf(wanted.workers)]]), endOverdue: () => [] },
  })
  const stop = new AbortController()
  const options = { signal: stop.signal, stopTimeoutMs: 1000, clock, log: silentLog }
  const ended = runServices([parts.keeper.service, steering], options)
  onTestFinished(async () => {
    stop.abort()
    await ended
  })
  return { clock, wanted, first, events, instances, phases: () => places().map(({ phase }) => phase) }
}

test('a busy machine is deleted at the drain deadline of its service, not before, and its owner is told', async () => {
  const { clock, wanted, events, instances, phases } = startAgent()
  await clock.advance(MINUTE)
  expect(phases()).toEqual(['joined', 'joined'])
  wanted.workers = 1
  await clock.advance(15 * MINUTE)
  expect([phases(), instances.size, events]).toEqual([['joined', 'draining'], 2, []])
  await clock.advance(MINUTE)
  expect([phases(), instances.size]).toEqual([['joined'], 1])
  const text = expect.stringContaining('is being deleted: it has not finished its work within 15 min')
  expect(events).toMatchObject([{ cluster: 'clu_1', machine: 'worker-1', text, isTrouble: true }])
})

test.each([
  [{ health: 'failing' }, 'its service does not pass its probe'],
  [{ status: 'gone' }, 'it does not answer'],
])('the owner is told once of a machine with %o for a minute, and when it works again', async (fault, words) => {
  const { clock, first, events } = startAgent()
  const well = { ...first }
  const lasting = async (state: Partial<typeof first>, minutes: number) => {
    Object.assign(first, state)
    await clock.advance(minutes * MINUTE)
  }
  await lasting(well, 1)
  await lasting(fault, 0.5)
  await lasting(well, 1)
  expect(events).toEqual([])
  await lasting(fault, 2)
  await lasting(well, 1)
  expect(events).toMatchObject([
    { machine: 'worker-0', text: `does not work: ${words}`, isTrouble: true },
    { machine: 'worker-0', text: 'works again', isTrouble: false },
  ])
})
