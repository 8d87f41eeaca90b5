import { expect, test } from 'vitest'
import { passRounds } from '../../pass-rounds.ts'
import { createTestApp } from '../../test-app.ts'
import { claimPairing, issuePairing } from '../../test-pairing.ts'

test('a claim after one that is over goes on, though the machine looks at the same moment', async () => {
  const testApp = await createTestApp()
  const alice = await testApp.signUp('alice')
  const agent = await issuePairing(testApp)
  await claimPairing(alice, agent)
  await testApp.clock.advance(2 * 60_000)
  // Notes that alice is here, which a request after a while writes down first.
  await alice.call('GET', '/api/v2/machines')

  // While somebody else writes, the claim waits, and the machine still sees the one before.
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
