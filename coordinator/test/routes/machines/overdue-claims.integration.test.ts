import { expect, test } from 'vitest'
import { passRounds } from '../../pass-rounds.ts'
import { createTestApp } from '../../test-app.ts'
import { claimPairing, issuePairing } from '../../test-pairing.ts'

test('a claim that follows an expired one proceeds, even if the machine polls at the same moment', async () => {
  const testApp = await createTestApp()
  const alice = await testApp.signUp('alice')
  const agent = await issuePairing(testApp)
  await claimPairing(alice, agent)
  await testApp.clock.advance(2 * 60_000)
  // Records Alice's activity now; otherwise her next request would write that first.
  await alice.call('GET', '/api/v2/machines')

  // Another write blocks the claim, so the machine still sees the previous one.
  const writing = Promise.withResolvers<void>()
  const other = testApp.store.write(() => writing.promise)
  const claimed = claimPairing(alice, agent)
  await passRounds()
  const checked = agent.call('GET', `${agent.path}/messages`)
  await passRounds()
  writing.resolve()
  const [claimId] = await Promise.all([claimed, checked, other])

  const post = await alice.call('POST', `${agent.path}/messages`, { body: { claimId, body: 'eA' } })
  expect(post.status).toBe(201)
})
