import { describe, expect, test } from 'vitest'
import { createTestApp, type TestPerson } from '../../test-app.ts'
import { exchange, pairMachine, statusBody, type TestMachine, untilWaiting } from '../../test-pairing.ts'

const READY = statusBody({ state: 'paired', pinRequests: { isAccepted: true } })

async function start() {
  const testApp = await createTestApp()
  const alice = await testApp.signUp('alice')
  const machine = await pairMachine(testApp, alice)
  return { testApp, alice, machine }
}

function send(person: TestPerson, { id }: TestMachine) {
  return person.call('PUT', `/api/v2/machines/${id}/pin-request`)
}

/** Reports, as the machine, that it has shown a PIN for this request. */
function responseTo(machine: TestMachine, id: unknown) {
  return exchange(machine, {
    status: { ...READY, pinRequests: { isAccepted: true, last: { id, outcome: 'shown' } } },
  })
}

describe('a request for a PIN', () => {
  test('reaches the machine in its pending exchange, and in every later one until the machine responds', async () => {
    const { testApp, alice, machine } = await start()
    await exchange(machine, { status: READY })
    const waiting = exchange(machine, { status: READY, waitMs: 50_000 })
    await untilWaiting(testApp)
    const { id } = (await send(alice, machine)).json
    expect((await waiting).json).toEqual({ orders: [], keyrings: [], pinRequest: id })
    expect((await exchange(machine, { status: READY })).json['pinRequest']).toBe(id)
    expect((await send(alice, machine)).json['id']).toBe(id)
    expect((await responseTo(machine, id)).json).toEqual({ orders: [], keyrings: [] })
    const seen = (await alice.call('GET', `/api/v2/machines/${machine.id}`)).json
    expect(seen).toMatchObject({ status: { pinRequests: { last: { id, outcome: 'shown' } } } })
    expect((await send(alice, machine)).json['id']).not.toBe(id)
  })

  test('from another account does not find the machine', async () => {
    const { testApp, machine } = await start()
    await exchange(machine, { status: READY })
    expect((await send(await testApp.signUp('eve'), machine)).json['code']).toBe('not-found')
    expect((await exchange(machine, { status: READY })).json).toEqual({ orders: [], keyrings: [] })
  })

  test('does not reach a machine that was off for two minutes', async () => {
    const { testApp, alice, machine } = await start()
    await exchange(machine, { status: READY })
    await send(alice, machine)
    await testApp.clock.advance(2 * 60_000)
    expect((await exchange(machine, { status: READY })).json).toEqual({ orders: [], keyrings: [] })
  })

  test('is limited to ten per hour per machine', async () => {
    const { testApp, alice, machine } = await start()
    await exchange(machine, { status: READY })
    for (let turn = 0; turn < 10; turn += 1) await responseTo(machine, (await send(alice, machine)).json['id'])
    const refused = await send(alice, machine)
    expect([refused.status, refused.headers['retry-after']]).toEqual([429, '3600'])
    await testApp.clock.advance(60 * 60_000)
    expect((await send(alice, machine)).status).toBe(200)
  })
})
