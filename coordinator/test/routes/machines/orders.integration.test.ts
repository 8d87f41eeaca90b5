import { DAY_MS, MINUTE_MS } from '@muster/protocol/time/units.ts'
import { describe, expect, test } from 'vitest'
import { bearer, createTestApp, listAt, pick, type TestAppOptions, textAt } from '../../test-app.ts'
import { exchange, pairMachine, sendOrder, type TestMachine, untilWaiting } from '../../test-pairing.ts'

const PATH = '/api/v2/orders'
const BODY = 'c2VhbGVk'

async function start(options: TestAppOptions = {}) {
  const testApp = await createTestApp(options)
  const alice = await testApp.signUp('alice')
  const [first, second] = [await pairMachine(testApp, alice), await pairMachine(testApp, alice, { publicKey: KEY_2 })]
  const read = (orderId: string, machine: TestMachine, query = '') =>
    alice.call('GET', `${PATH}/${orderId}?machine=${machine.id}${query}`)
  const issue = async (machines = [first], order = {}) => {
    const issued = await sendOrder(alice, machines, order)
    expect(issued.status).toBe(201)
    return textAt(issued, 'orderId')
  }
  return { testApp, alice, first, second, read, issue }
}

const KEY_2 = 'B'.repeat(43)
const responseTo = (orderId: string, number: number, isLast = false) => ({
  orderId,
  number,
  isLast,
  body: `YW5z${number}`,
})

describe('an order', () => {
  test('reaches each of its machines once, and their responses reach its sender', async () => {
    const { first, second, read, issue } = await start()
    const orderId = await issue([first, second])
    expect((await read(orderId, first)).json).toEqual({ state: 'waiting', responses: [] })
    for (const machine of [first, second]) {
      expect((await exchange(machine)).json).toEqual({ orders: [{ orderId, body: BODY }], keyrings: [] })
      expect((await exchange(machine, { received: [orderId] })).json).toEqual({ orders: [], keyrings: [] })
    }
    await exchange(first, { received: [orderId], responses: [responseTo(orderId, 1)] })
    expect((await read(orderId, second)).json).toEqual({ state: 'taken', responses: [] })
    await exchange(first, { responses: [responseTo(orderId, 2, true)] })
    expect((await read(orderId, first, '&after=1')).json).toEqual({
      state: 'done',
      responses: [{ machineId: first.id, number: 2, isLast: true, body: 'YW5z2' }],
    })
    expect((await exchange(first)).json['orders']).toEqual([])
  })

  test('wakes the polling machine, whose response wakes the sender', async () => {
    const { testApp, first, read, issue } = await start()
    const waiting = exchange(first, { waitMs: 50_000 })
    await untilWaiting(testApp)
    const orderId = await issue()
    expect(listAt(await waiting, 'orders')).toHaveLength(1)
    const sender = read(orderId, first, '&waitMs=25000&state=taken')
    await untilWaiting(testApp)
    await exchange(first, { responses: [responseTo(orderId, 1, true)] })
    expect((await sender).json['state']).toBe('done')
  })

  test('is redelivered to a restarted machine, even after a coordinator restart', async () => {
    const { testApp, first, issue } = await start()
    const orderId = await issue()
    await exchange(first)
    expect(listAt(await exchange(first), 'orders')).toHaveLength(1)
    await testApp.close()
    const again = await createTestApp({ folder: testApp.folder, clock: testApp.clock })
    const machine = { ...first, call: bearer(again.app, first.token) }
    expect(listAt(await exchange(machine), 'orders')).toEqual([{ orderId, body: BODY }])
    await exchange(machine, { responses: [responseTo(orderId, 1, true)] })
    expect(listAt(await exchange(machine), 'orders')).toEqual([])
  })

  test('accepts a repeated response once, and none after the final one', async () => {
    const { first, read, issue } = await start()
    const orderId = await issue()
    await exchange(first)
    const responses = [responseTo(orderId, 1), responseTo(orderId, 2, true)]
    for (let turn = 0; turn < 3; turn += 1) expect((await exchange(first, { responses })).status).toBe(200)
    await exchange(first, { responses: [responseTo(orderId, 3)] })
    expect(listAt(await read(orderId, first), 'responses').map(({ number }) => number)).toEqual([1, 2])
  })

  test('that is resent with its key is the same order', async () => {
    const { alice, first } = await start()
    const send = () =>
      alice.call('POST', PATH, { body: { machines: [first.id], body: BODY }, headers: { 'idempotency-key': 'k' } })
    expect((await send()).json).toEqual((await send()).json)
    expect(listAt(await exchange(first), 'orders')).toHaveLength(1)
  })

  test('expires after two minutes if no machine fetches it, and its sender is notified at once', async () => {
    const { testApp, first, read, issue } = await start()
    const orderId = await issue()
    await testApp.clock.advance(2 * MINUTE_MS - 10_000)
    const sender = read(orderId, first, '&waitMs=25000&state=waiting')
    await untilWaiting(testApp)
    await testApp.clock.advance(10_000)
    expect((await sender).json).toEqual({ state: 'expired', responses: [] })
    expect(listAt(await exchange(first), 'orders')).toEqual([])
  })

  test('is expired once its machine has been silent for five minutes, and resumes when the machine is back', async () => {
    const { testApp, first, read, issue } = await start()
    const orderId = await issue()
    await exchange(first)
    await testApp.clock.advance(5 * MINUTE_MS - 1)
    expect((await read(orderId, first)).json['state']).toBe('taken')
    await testApp.clock.advance(1)
    expect((await read(orderId, first)).json['state']).toBe('expired')
    await exchange(first, { responses: [responseTo(orderId, 1, true)] })
    expect((await read(orderId, first)).json['state']).toBe('done')
  })

  test('stays open for hours while its machine reports progress, but not without reports', async () => {
    const { testApp, first, read, issue } = await start()
    const [long, lost] = [await issue(), await issue()]
    await exchange(first)
    for (let hour = 1; hour <= 3; hour += 1) {
      await testApp.clock.advance(60 * MINUTE_MS)
      await testApp.app.sweep()
      await exchange(first, { received: [long, lost], responses: [responseTo(long, hour)] })
    }
    expect([(await read(long, first)).json['state'], (await read(lost, first)).status]).toEqual(['taken', 404])
  })

  test('that is deferred waits thirty days, and a newer one on the same topic replaces it', async () => {
    const { testApp, first, second, read, issue } = await start()
    const later = { delivery: 'later', topic: 'ctx_1' }
    const old = await issue([first, second], later)
    const other = await issue([first], { ...later, topic: 'ctx_2' })
    const fresh = await issue([first], later)
    expect((await read(old, first)).json['state']).toBe('expired')
    await testApp.clock.advance(30 * DAY_MS - 1)
    await testApp.app.sweep()
    const idsFor = async (machine: TestMachine) =>
      listAt(await exchange(machine), 'orders').map((order) => order['orderId'])
    expect(await idsFor(first)).toEqual([other, fresh])
    expect(await idsFor(second)).toEqual([old])
  })

  test('that is canceled does not reach machines that have not fetched it', async () => {
    const { alice, first, second, read, issue } = await start()
    const orderId = await issue([first, second])
    await exchange(first)
    for (let turn = 0; turn < 2; turn += 1) expect((await alice.call('DELETE', `${PATH}/${orderId}`)).status).toBe(204)
    expect(listAt(await exchange(second), 'orders')).toEqual([])
    expect((await read(orderId, second)).json['state']).toBe('expired')
    expect((await read(orderId, first)).json['state']).toBe('taken')
  })

  test('leaves nothing behind: its body is deleted with the last response, the responses 15 minutes later', async () => {
    const { testApp, alice, first, second, read, issue } = await start()
    const orderId = await issue([first, second])
    const bodyOf = async () => (await testApp.store.read.orders.bodies([orderId])).get(orderId)
    for (const machine of [first, second]) {
      expect(await bodyOf()).toBe(BODY)
      await exchange(machine)
      await exchange(machine, { responses: [responseTo(orderId, 1, true)] })
    }
    expect(await bodyOf()).toBe('')
    await testApp.clock.advance(15 * MINUTE_MS - 1)
    await testApp.app.sweep()
    expect(listAt(await read(orderId, first), 'responses')).toHaveLength(1)
    await testApp.clock.advance(1)
    await testApp.app.sweep()
    expect((await read(orderId, first)).status).toBe(404)
    expect(await testApp.store.read.orders.storedBytes(alice.id)).toBe(0)
  })

  test("of another user is not found, and neither are that user's machines", async () => {
    const { testApp, first, second, issue } = await start()
    const orderId = await issue()
    const mallory = await testApp.signUp('mallory')
    expect((await mallory.call('GET', `${PATH}/${orderId}?machine=${first.id}`)).status).toBe(404)
    expect((await mallory.call('DELETE', `${PATH}/${orderId}`)).status).toBe(404)
    const own = await pairMachine(testApp, mallory)
    const refused = await sendOrder(mallory, [own, first])
    expect([refused.status, listAt(refused, 'errors').map((error) => error['pointer'])]).toEqual([404, ['/machines/1']])
    // Responses from another machine of the same owner are ignored too.
    await exchange(second, { responses: [responseTo(orderId, 1, true)] })
    await exchange(own, { responses: [responseTo(orderId, 1, true)] })
    expect(listAt(await exchange(first), 'orders')).toHaveLength(1)
  })

  test('requires a token with the machines scope', async () => {
    const { testApp, alice, first } = await start()
    const reader = bearer(testApp.app, await alice.token('machines:read'))
    const refused = await sendOrder({ ...alice, call: reader }, [first])
    expect([refused.status, refused.json['code']]).toEqual([403, 'scope-missing'])
  })
})

describe('order limits', () => {
  test('a machine has at most twenty pending orders, which does not affect other machines', async () => {
    const { alice, first, second, issue } = await start()
    for (let count = 0; count < 20; count += 1) await issue()
    const refused = await sendOrder(alice, [second, first])
    expect([refused.status, refused.json['code'], pick(refused, 'errors.0.pointer')]).toEqual([
      409,
      'too-many-orders',
      '/machines/1',
    ])
    expect((await sendOrder(alice, [second])).status).toBe(201)
  })

  test('an account can only fill its own quota, and a response over the quota ends its order', async () => {
    const { testApp, alice, first, second, read, issue } = await start({ limits: { orderBytesPerAccount: 10_000 } })
    const orderId = await issue()
    await exchange(first)
    await issue([second], { body: 'A'.repeat(5000) })
    expect((await sendOrder(alice, [second])).json['code']).toBe('too-many-orders')
    await exchange(first, { responses: [{ ...responseTo(orderId, 1, true), body: 'A'.repeat(3000) }] })
    expect((await read(orderId, first)).json).toEqual({ state: 'expired', responses: [] })
    const bob = await testApp.signUp('bob')
    expect((await sendOrder(bob, [await pairMachine(testApp, bob)])).status).toBe(201)
  })

  test('large orders and responses are delivered in batches', async () => {
    const { first, read, issue } = await start()
    const ids: string[] = []
    for (const letter of ['A', 'B', 'C']) ids.push(await issue([first], { body: letter.repeat(990_000) }))
    const idsWith = async (holding: readonly string[]) =>
      listAt(await exchange(first, { received: holding }), 'orders').map((order) => order['orderId'])
    expect(await idsWith([])).toEqual(ids.slice(0, 2))
    expect(await idsWith(ids.slice(0, 2))).toEqual(ids.slice(2))
    const [orderId = ''] = ids
    for (const number of [1, 2, 3]) {
      await exchange(first, { responses: [{ ...responseTo(orderId, number), body: 'A'.repeat(990_000) }] })
    }
    const numbersAfter = async (after: number) =>
      listAt(await read(orderId, first, `&after=${after}`), 'responses').map(({ number }) => number)
    expect([await numbersAfter(0), await numbersAfter(2)]).toEqual([[1, 2], [3]])
  })
})
