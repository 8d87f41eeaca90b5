import { createBudgetWatch } from '@muster/cloud-agent/clusters/budget-watch.ts'
import type { Deployment } from '@muster/cloud-agent/deployments/open-deployment.ts'
import type { AskColleague } from '@muster/cloud-agent/owner/colleagues.ts'
import { EMPTY_LEDGER } from '@muster/cloud-agent/places/ledger.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import type { DayCosts } from '@muster/protocol/wire/costs.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { sampleDeployment } from '../deployments/sample-deployment.ts'
import { samplePlace } from '../places/sample-place.ts'
import { createMemoryFacts } from '../scaling/memory-facts.ts'

const MINUTE = 60_000
const HOUR = 60 * MINUTE
const DEFINITION: ClusterDefinition = {
  services: [{ name: 'worker', kind: 'scalable' }],
  clouds: [
    { name: 'here', agents: [{ peer: 'one', addresses: [] }] },
    { name: 'there', agents: [{ peer: 'other', addresses: [] }] },
  ],
  budget: { machineHours: 10, per: 'day' },
}

let clock: ReturnType<typeof createVirtualClock>
let hoursThere: number | undefined
let told: string[]
let stop: AbortController
beforeEach(() => {
  clock = createVirtualClock()
  hoursThere = 0
  told = []
  stop = new AbortController()
})
afterEach(() => stop.abort())

/** The agent of a cloud with one machine, as it runs. */
function start(change: Partial<Deployment> = {}, facts = createMemoryFacts()) {
  const deployment = sampleDeployment({ definition: DEFINITION, ...change })
  const askedAt = clock.now()
  const machine = samplePlace({ cluster: deployment.cluster, phase: 'joined', instance: 'vm', askedAt })
  const ledger = { ...EMPTY_LEDGER, places: new Map([[machine.name, machine]]) }
  const ask = (async () => {
    if (hoursThere === undefined) return undefined
    const time = { service: 'worker', seconds: hoursThere * 3600, idleSeconds: 0, unpricedSeconds: 0, money: [] }
    const days: DayCosts[] = [{ day: isoTime(clock.now()).slice(0, 10), services: [time] }]
    return { type: 'costs', days }
  }) as unknown as AskColleague
  const watch = createBudgetWatch({
    ...{ clock, ask, journal: facts, random: createSeededRandom(1) },
    keeper: { ledger: () => ledger },
    events: { add: ({ text }) => void told.push(text) },
    deployments: () => new Map([[deployment.cluster, deployment]]),
  })
  void watch.service.run({ signal: stop.signal, ready: () => undefined })
  return () => watch.refusalOf(deployment, undefined)
}

test('counts the machines of all clouds, warns, and lets workers come again with the next day', async () => {
  await clock.advance(24 * HOUR - (clock.now() % (24 * HOUR)))
  const refusal = start()
  await clock.advance(2 * HOUR)
  expect([refusal(), told]).toEqual([undefined, []])
  hoursThere = 6.5
  await clock.advance(2 * MINUTE)
  expect([refusal(), told]).toEqual([undefined, [expect.stringContaining('of 10 machine hours a day are used')]])
  hoursThere = 8
  await clock.advance(2 * MINUTE)
  expect(refusal()).toContain('is spent; workers are started again from')
  // The last word of an agent that falls silent holds.
  hoursThere = undefined
  await clock.advance(5 * MINUTE)
  expect(refusal()).toContain('is spent')
  await clock.advance(22 * HOUR)
  expect(refusal()).toBeUndefined()
  expect(told.slice(1)).toEqual([expect.stringContaining('is spent'), 'workers are started again'])
})

test('tells people once, by the first agent that answers, and not again after a restart', async () => {
  hoursThere = 20
  const facts = createMemoryFacts()
  start({ cloud: 'there' })
  await clock.advance(5 * MINUTE)
  expect(told).toEqual([])
  start({}, facts)
  await clock.advance(5 * MINUTE)
  start({}, facts)
  await clock.advance(5 * MINUTE)
  expect(told).toHaveLength(1)
})
