import { MINUTE_MS } from '@muster/protocol/time/units.ts'
import { describe, expect, test } from 'vitest'
import { createTestApp, pick, type TestAppOptions, type TestPerson, type TestResponse, textAt } from '../../test-app.ts'
import {
  claimPairing,
  FACTS,
  issuePairing,
  PUBLIC_KEY,
  pairMachine,
  type TestAgent,
  untilWaiting,
} from '../../test-pairing.ts'

const CONSONANTS = 'BCDFGHJKLMNPQRSTVWXZ'

/** The n-th locator of a scan. */
function guess(number: number): string {
  const letter = (power: number) => CONSONANTS.charAt(Math.floor(number / 20 ** power) % 20)
  return [3, 2, 1, 0].map(letter).join('')
}

function claim(person: TestPerson, locator: string, from?: string, headers: Readonly<Record<string, string>> = {}) {
  const body = { locator }
  return person.call('POST', '/api/v2/pairings/claim', { body, headers, ...(from === undefined ? {} : { from }) })
}

async function start(options: TestAppOptions = {}) {
  const testApp = await createTestApp(options)
  return { testApp, alice: await testApp.signUp('alice'), agent: await issuePairing(testApp) }
}

describe('locator scanning', () => {
  test('by one account is blocked after 5 wrong ones, even for a correct one, and allowed again after 10 minutes', async () => {
    const { testApp, alice, agent } = await start()
    for (let number = 0; number < 5; number += 1) {
      expect((await claim(alice, guess(number), `198.51.${number}.1`)).status).toBe(404)
      await testApp.clock.advance(MINUTE_MS)
    }
    const refused = await claim(alice, agent.locator)
    expect([refused.status, refused.json['code'], refused.headers['retry-after']]).toEqual([429, 'slow-down', '300'])
    await testApp.clock.advance(5 * MINUTE_MS)
    expect((await claim(alice, agent.locator)).status).toBe(201)
  })

  test.each([
    ['one network', { wrongClaimsPerNetwork: { count: 5, windowMs: 10 * MINUTE_MS, turnMs: 2000 } }, () => '192.0.2.1'],
    [
      'many networks',
      { wrongClaimsInAll: { count: 5, windowMs: 10 * MINUTE_MS, turnMs: 1000 } },
      (number: number) => `198.51.${number}.1`,
    ],
  ])('by many accounts of %s is slowed down, but nobody is rejected', async (_where, limits, address) => {
    const { testApp, alice, agent } = await start({ limits })
    await pairMachine(testApp, alice)
    const people = await Promise.all(Array.from({ length: 9 }, (_, number) => testApp.signUp(`user${number}`)))
    for (const [number, person] of people.slice(0, 6).entries()) {
      expect((await claim(person, guess(number), address(number))).status).toBe(404)
    }
    const slowed = people.slice(6).map((person, number) => claim(person, guess(number), address(number)))
    await untilWaiting(testApp)
    expect((await claim(alice, agent.locator, address(1))).status).toBe(201)
    const newcomer = await testApp.signUp('newcomer')
    const first = claim(newcomer, (await issuePairing(testApp)).locator, '192.0.2.9')
    // Not a fixed number of turns: with PostgreSQL, a request could begin to wait after the last one.
    const responses = Promise.all([first, ...slowed])
    await expect
      .poll(() => Promise.race([responses, testApp.clock.advance(2000)]), { timeout: 10_000 })
      .toMatchObject([201, 404, 404, 404].map((status) => ({ status })))
  })

  test('wrong PINs that machines report count as failed attempts', async () => {
    const { testApp, alice } = await start()
    for (let number = 0; number < 5; number += 1) {
      const agent = await issuePairing(testApp)
      const claimId = await claimPairing(alice, agent)
      await agent.call('POST', `${agent.path}/reject-claim`, { body: { claimId, reason: 'wrong-pin' } })
    }
    const next = await issuePairing(testApp)
    expect((await claim(alice, next.locator)).status).toBe(429)
  })

  test('declined claims do not count as failed attempts, but claims are limited per account', async () => {
    const { alice, agent } = await start({ limits: { claimsPerAccount: { count: 8, windowMs: 10 * MINUTE_MS } } })
    for (let number = 0; number < 8; number += 1) {
      const claimId = await claimPairing(alice, agent)
      await agent.call('POST', `${agent.path}/reject-claim`, { body: { claimId, reason: 'declined' } })
    }
    expect((await claim(alice, agent.locator)).status).toBe(429)
  })

  test('concurrent attempts cannot bypass the limit, and a restart does not reset it', async () => {
    const { testApp, alice } = await start()
    const responses = await Promise.all(Array.from({ length: 20 }, (_, number) => claim(alice, guess(number))))
    expect(responses.filter((response) => response.status === 404)).toHaveLength(5)
    await testApp.close()
    const again = await createTestApp({ folder: testApp.folder, clock: testApp.clock })
    const headers = { cookie: alice.cookie, 'sec-fetch-site': 'same-origin' }
    const body = { locator: 'BBBB' }
    expect((await again.call('POST', '/api/v2/pairings/claim', { headers, body })).status).toBe(429)
  })

  test('limited and refused claims are counted', async () => {
    const { testApp, alice } = await start()
    for (let number = 0; number < 6; number += 1) await claim(alice, guess(number))
    const text = await testApp.app.renderMetrics()
    expect(text).toContain('muster_coordinator_claims_refused_total{reason="unknown"} 5')
    expect(text).toContain('muster_coordinator_claims_refused_total{reason="limited"} 1')
  })
})

describe('the client address of a request', () => {
  const seenFrom = async (trustedProxies: readonly string[] | undefined, from: string, forwarded: string) => {
    const testApp = await createTestApp(trustedProxies === undefined ? {} : { trustedProxies })
    const alice = await testApp.signUp('alice')
    const headers = { 'x-forwarded-for': forwarded }
    const body = { facts: FACTS, agentPublicKey: PUBLIC_KEY }
    const issued = await testApp.call('POST', '/api/v2/pairings', { body, from, headers })
    return textAt(await claim(alice, textAt(issued, 'locator')), 'seenFrom')
  }

  test('is not taken from an untrusted X-Forwarded-For header', async () => {
    expect(await seenFrom(undefined, '192.0.2.1', '203.0.113.1')).toBe('192.0.2.1')
    expect(await seenFrom(['10.0.0.0/8'], '192.0.2.1', '203.0.113.1')).toBe('192.0.2.1')
  })

  test.each([
    ['203.0.113.1', '203.0.113.1'],
    ['192.0.2.77, 203.0.113.9', '203.0.113.9'],
    ['203.0.113.1:5555', '203.0.113.1'],
    ['203.0.113.1:5555, 10.0.0.2:81', '203.0.113.1'],
    ['[2001:db8::1]:443', '2001:db8::1'],
    ['fe80::1%eth0', 'fe80::1'],
  ])('is the last one that a trusted proxy did not write itself, without its port: %s', async (forwarded, address) => {
    expect(await seenFrom(['10.0.0.0/8'], '10.0.0.1', forwarded)).toBe(address)
  })
})

describe('pending pairings', () => {
  const body = { facts: FACTS, agentPublicKey: PUBLIC_KEY }

  test('are limited in total and per network', async () => {
    const testApp = await createTestApp({ limits: { livePairings: 5, livePairingsPerNetwork: 3 } })
    const issue = async (from: string) => (await testApp.call('POST', '/api/v2/pairings', { body, from })).status
    for (let host = 1; host <= 3; host += 1) expect(await issue(`192.0.2.${host}`)).toBe(201)
    expect(await issue('192.0.2.4')).toBe(429)
    expect([await issue('198.51.100.1'), await issue('198.51.100.2')]).toEqual([201, 201])
    expect(await issue('198.51.100.1')).toBe(429)
    await testApp.clock.advance(15 * MINUTE_MS)
    await testApp.app.sweep()
    expect(await issue('192.0.2.4')).toBe(201)
  })

  test('from a busy host or network are evicted for others, oldest first', async () => {
    const testApp = await createTestApp({ limits: { livePairings: 5, livePairingsPerNetwork: 4 } })
    const [alice, crowd] = [await testApp.signUp('alice'), []] as [TestPerson, TestAgent[]]
    for (let number = 0; number < 4; number += 1) crowd.push(await issuePairing(testApp, { from: '192.0.2.1' }))
    const [first, second] = crowd
    await claimPairing(alice, first as TestAgent)
    const neighbor = await issuePairing(testApp, { from: '192.0.2.2' })
    await issuePairing(testApp, { from: '198.51.100.1' })
    const other = await issuePairing(testApp, { from: '203.0.113.1' })
    const states = [first, second, crowd[2], crowd[3], neighbor, other].map(async (agent) =>
      pick((await agent?.call('GET', `${agent.path}/messages`)) as TestResponse, 'state'),
    )
    expect(await Promise.all(states)).toEqual(['claimed', 'expired', 'expired', 'waiting', 'waiting', 'waiting'])
  })

  test('cannot be created endlessly by burning them: the network is throttled', async () => {
    const limits = { newPairingsPerNetwork: { count: 3, windowMs: 15 * MINUTE_MS, turnMs: 1000 } }
    const testApp = await createTestApp({ limits })
    for (let number = 0; number < 3; number += 1) {
      const agent = await issuePairing(testApp)
      await agent.call('DELETE', agent.path)
    }
    const slowed = testApp.call('POST', '/api/v2/pairings', { body })
    await untilWaiting(testApp)
    expect((await testApp.call('POST', '/api/v2/pairings', { body, from: '198.51.100.1' })).status).toBe(201)
    await testApp.clock.advance(1000)
    expect((await slowed).status).toBe(201)
  })

  test('never share a locator', async () => {
    const testApp = await createTestApp()
    const locators = new Set<string>()
    for (let number = 0; number < 150; number += 1) locators.add((await issuePairing(testApp)).locator)
    expect(locators.size).toBe(150)
  })
})
