import { ApiError } from '@muster/protocol/api/api-error.ts'
import type { AgentExchangeResponse } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import { createNotifier } from '@muster/runtime/async/notifier.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { expect, test } from 'vitest'
import { createSyncService } from '../../src/coordinator-sync/sync-service.ts'

const REPORT = { driver: 'process', program: 'p', addresses: [], problems: [], machines: 0 }
const STATUS = { report: REPORT, catalog: undefined, clusters: [], events: [], received: [], isEnabled: true }

/** Runs the sync service against a stubbed coordinator. */
function startExchange(exchange: () => Promise<AgentExchangeResponse>, onTokenRejected = () => Promise.resolve()) {
  const clock = createVirtualClock()
  const stop = new AbortController()
  const service = createSyncService({
    clock,
    random: createSeededRandom(1),
    log: silentLog,
    api: () => ({ exchange }),
    status: () => STATUS,
    changeNotifier: createNotifier(),
    apply: async () => true,
    onEventsAcknowledged: () => undefined,
    onTokenRejected,
    onConnectionChange: () => undefined,
  })
  const ended = service.run({ signal: stop.signal, ready: () => undefined }).catch((error: unknown) => error)
  return { clock, stop, ended }
}

test("gives up the cloud only when the coordinator itself rejects the agent's token", async () => {
  let code = 'bad-response'
  let request = 0
  const replaced = new Error('the cloud has another agent')
  const exchange = async () => {
    request += 1
    throw new ApiError(code, 'a password is needed', { status: 401 })
  }
  const { clock, ended } = startExchange(exchange, () => Promise.reject(replaced))
  await clock.advance(60_000)
  expect(request).toBeGreaterThan(2)
  code = 'not-signed-in'
  await clock.advance(60_000)
  expect(await ended).toBe(replaced)
})

test("resends events while the coordinator's disk is full, and still applies the responses", async () => {
  const clock = createVirtualClock()
  const stop = new AbortController()
  const event = { number: 7, cluster: 'clu_1', at: '2026-01-31T12:00:00Z', text: 'is gone', isProblem: false }
  let isFull = true
  const reported: number[] = []
  const taken: boolean[] = []
  let events = [event]
  const service = createSyncService({
    clock,
    random: createSeededRandom(1),
    log: silentLog,
    api: () => ({
      async exchange(body, { signal } = {}) {
        reported.push(body.events.length)
        if (body.waitMs > 0) await clock.sleep(body.waitMs, signal)
        return { isEnabled: false, deployments: [], ended: [], ...(isFull ? { isFull } : {}) }
      },
    }),
    status: () => ({ ...STATUS, events }),
    changeNotifier: createNotifier(),
    apply: async ({ isEnabled }) => taken.push(isEnabled) > 0,
    onEventsAcknowledged(number) {
      events = events.filter((one) => one.number > number)
    },
    onTokenRejected: async () => undefined,
    onConnectionChange: () => undefined,
  })
  const ended = service.run({ signal: stop.signal, ready: () => undefined })
  await clock.advance(65_000)
  expect([reported, taken]).toEqual([
    [1, 1, 1],
    [false, false, false],
  ])
  isFull = false
  await clock.advance(40_000)
  expect(reported).toEqual([1, 1, 1, 1, 0])
  stop.abort()
  await ended
})

test('reconnects within seconds, however long the coordinator was down', async () => {
  let isAway = true
  let responded = 0
  const { clock, stop, ended } = startExchange(async () => {
    if (isAway) throw new ApiError('unreachable', 'nobody listens')
    responded += 1
    return { isEnabled: true, deployments: [], ended: [] }
  })
  await clock.advance(60 * 60_000)
  isAway = false
  await clock.advance(12_000)
  expect(responded).toBeGreaterThan(0)
  stop.abort()
  await clock.advance(1_000)
  await ended
})
