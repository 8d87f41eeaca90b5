import { describe, expect, test } from 'vitest'
import { createTestApp, type TestApp } from '../../test-app.ts'
import { claimPairing, issuePairing, type TestAgent, untilWaiting } from '../../test-pairing.ts'

function wait(agent: TestAgent, from: string) {
  return agent.call('GET', `${agent.path}/messages?waitMs=25000&state=waiting`, { from })
}

/** Occupies slots from one host, each with a different machine. */
async function crowd(testApp: TestApp, from: string, count: number) {
  const agents = await Promise.all(Array.from({ length: count }, () => issuePairing(testApp, { from })))
  const responses = agents.map((agent) => wait(agent, from))
  await untilWaiting(testApp, count)
  return responses
}

describe('long-poll slots', () => {
  test('held by one network go to machines in other networks, and its oldest polls return early', async () => {
    const testApp = await createTestApp({ limits: { waitingRequests: 4 } })
    const [alice, agent] = [await testApp.signUp('alice'), await issuePairing(testApp, { from: '198.51.100.1' })]
    const responses = await crowd(testApp, '192.0.2.1', 4)
    const waiting = wait(agent, '198.51.100.1')
    const early = await Promise.race(responses)
    expect([early.status, early.json]).toEqual([200, { state: 'waiting', messages: [] }])
    await claimPairing(alice, agent)
    expect((await waiting).json['state']).toBe('claimed')
    await testApp.clock.advance(25_000)
    expect((await Promise.all(responses)).map((response) => response.status)).toEqual([200, 200, 200, 200])
  })

  test('are limited per machine, which then has to poll again', async () => {
    const testApp = await createTestApp({ limits: { waitingRequestsPerParty: 2 } })
    const agent = await issuePairing(testApp)
    const responses = [wait(agent, '192.0.2.1'), wait(agent, '192.0.2.1')]
    await untilWaiting(testApp, 2)
    const refused = await wait(agent, '198.51.100.1')
    expect([refused.status, refused.json['code'], refused.headers['retry-after']]).toEqual([
      429,
      'too-many-streams',
      '1',
    ])
    await testApp.clock.advance(25_000)
    await Promise.all(responses)
    expect(await testApp.app.renderMetrics()).toContain('muster_coordinator_waiting_requests 0')
  })
})
