import { describe, expect, test, vi } from 'vitest'
import { createTestApp, listAt, type TestApp } from '../../test-app.ts'
import { exchange, issuePairing, pairMachine, sendOrder, statusBody } from '../../test-pairing.ts'

const PATH = '/api/v2/machines'
const WAIT = { waitMs: 50_000 }

async function start(limits = {}) {
  const testApp = await createTestApp({ limits })
  const alice = await testApp.signUp('alice')
  return { testApp, alice, machine: await pairMachine(testApp, alice) }
}

/** Resolves when this many long polls are waiting. */
async function untilOpen({ app }: TestApp, count = 1): Promise<void> {
  const line = `muster_coordinator_waiting_requests ${count}\n`
  await vi.waitUntil(async () => (await app.renderMetrics()).includes(line), { timeout: 60_000, interval: 1 })
}

describe("a machine's long poll", () => {
  test("reports the machine's status and keeps it online while it is repeated", async () => {
    const { testApp, alice, machine } = await start()
    const path = `${PATH}/${machine.id}`
    const status = statusBody({ state: 'failed', isFollowing: true })
    for (let turn = 0; turn < 3; turn += 1) {
      const waiting = exchange(machine, { ...WAIT, status })
      await untilOpen(testApp)
      expect((await alice.call('GET', path)).json).toMatchObject({ isOnline: true, status })
      await testApp.clock.advance(50_000)
      expect((await waiting).json).toEqual({ orders: [], keyrings: [] })
      // The last-seen time is written slightly later, in a transaction that is not awaited.
      await vi.waitUntil(async () => (await alice.call('GET', path)).json['isOnline'], { timeout: 60_000, interval: 1 })
    }
    await testApp.clock.advance(40_001)
    expect((await alice.call('GET', path)).json['isOnline']).toBe(false)
  })

  test("ends with the same machine's next poll, which gets the orders", async () => {
    const { testApp, alice, machine } = await start()
    const first = exchange(machine, WAIT)
    await untilOpen(testApp)
    const second = exchange(machine, { ...WAIT, status: statusBody({ state: 'applying' }) })
    expect((await first).json).toEqual({ orders: [], keyrings: [] })
    await untilOpen(testApp)
    await sendOrder(alice, [machine])
    expect(listAt(await second, 'orders')).toHaveLength(1)
  })

  test('ends when the owner forgets the machine, and the machine is notified', async () => {
    const { testApp, alice, machine } = await start()
    const waiting = exchange(machine, WAIT)
    await untilOpen(testApp)
    await alice.call('DELETE', `${PATH}/${machine.id}`)
    expect((await waiting).json['code']).toBe('not-signed-in')
  })

  test('has a slot that strangers cannot take, and that users with many machines share', async () => {
    const { testApp, alice, machine } = await start({ waitingMachines: 2, waitingRequests: 1 })
    const others = [
      await pairMachine(testApp, alice, { publicKey: 'B'.repeat(43) }),
      await pairMachine(testApp, alice, { publicKey: 'C'.repeat(43) }),
    ] as const
    const stranger = await issuePairing(testApp)
    const waiting = [stranger.call('GET', `${stranger.path}/messages?waitMs=25000&state=waiting`)]
    waiting.push(exchange(machine, WAIT), exchange(others[0], WAIT))
    await untilOpen(testApp, 3)
    const refused = await exchange(others[1], WAIT)
    expect([refused.json['code'], refused.headers['retry-after']]).toEqual(['too-many-streams', '30'])
    const bob = await testApp.signUp('bob')
    const ofBob = exchange(await pairMachine(testApp, bob), WAIT)
    expect((await Promise.race([waiting[1], waiting[2]]))?.status).toBe(200)
    await testApp.clock.advance(50_000)
    expect((await Promise.all([...waiting, ofBob])).map(({ status }) => status)).toEqual([200, 200, 200, 200])
  })

  test('ends when the coordinator stops', async () => {
    const { testApp, machine } = await start()
    const waiting = exchange(machine, WAIT)
    await untilOpen(testApp)
    await testApp.close()
    expect((await waiting).json).toEqual({ orders: [], keyrings: [] })
  })

  test('notifies other pages of orders by ID only', async () => {
    const { testApp, alice, machine } = await start()
    await sendOrder(alice, [machine])
    const [order] = listAt(await exchange(machine), 'orders')
    const orderId = order?.['orderId']
    await exchange(machine, { responses: [{ orderId, number: 1, isLast: true, body: 'eA' }] })
    const events = await testApp.store.read.events.after(alice.id, 0, 100)
    const reported = events.filter(({ type }) => type === 'machine-order')
    expect(reported.map(({ subject, data }) => [subject, data])).toEqual([
      [machine.id, { orderId, state: 'taken' }],
      [machine.id, { orderId, state: 'done' }],
    ])
  })
})
