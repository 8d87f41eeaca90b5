import { describe, expect, test } from 'vitest'
import { createTestApp } from '../../test-app.ts'
import { claimPairing, exchange, FACTS, issuePairing, PUBLIC_KEY, pairMachine, statusBody } from '../../test-pairing.ts'

async function start() {
  const testApp = await createTestApp()
  return { testApp, alice: await testApp.signUp('alice'), bob: await testApp.signUp('bob') }
}

describe('the PIN of a machine that has an owner', () => {
  test('is unknown to other users, and the machine keeps all its state', async () => {
    const { testApp, alice, bob } = await start()
    const machine = await pairMachine(testApp, alice)
    const context = { name: 'web', version: 1 }
    await exchange(machine, { status: statusBody({ context }) })
    const before = (await alice.call('GET', `/api/v2/machines/${machine.id}`)).json
    const agent = await issuePairing(testApp, { machine, hostname: 'other' })
    const body = { locator: agent.locator }
    const [refused, unknown] = [
      await bob.call('POST', '/api/v2/pairings/claim', { body }),
      await bob.call('POST', '/api/v2/pairings/claim', { body: { locator: 'ZZZZ' } }),
    ]
    const codes = [refused, unknown].map((response) => ({ ...response.json, requestId: '' }))
    expect([refused.status, codes[0]]).toEqual([404, codes[1]])
    const claimId = await claimPairing(alice, agent)
    const complete = () => agent.call('POST', `${agent.path}/complete`, { body: { claimId } })
    const owner = { accountId: alice.id, login: 'alice' }
    for (let turn = 0; turn < 2; turn += 1) expect((await complete()).json).toEqual({ machineId: machine.id, owner })
    expect((await exchange(machine, { status: statusBody({ context }) })).status).toBe(200)
    expect((await alice.call('GET', `/api/v2/machines/${machine.id}`)).json).toEqual(before)
  })

  test('ends when the owner forgets the machine, whose token cannot get another one', async () => {
    const { testApp, alice } = await start()
    const machine = await pairMachine(testApp, alice)
    const agent = await issuePairing(testApp, { machine })
    await alice.call('DELETE', `/api/v2/machines/${machine.id}`)
    const claim = { body: { locator: agent.locator } }
    expect((await alice.call('POST', '/api/v2/pairings/claim', claim)).json['code']).toBe('pin-unknown')
    const body = { facts: FACTS, agentPublicKey: PUBLIC_KEY }
    expect((await machine.call('POST', '/api/v2/pairings', { body })).json['code']).toBe('not-signed-in')
  })
})
