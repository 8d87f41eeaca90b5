import { expect, test } from 'vitest'
import { accountsOf } from '../../src/sharing/audience.ts'
import { GROUP_PROOF_MS } from '../../src/store/accounts/provider-groups.ts'
import { createTestApp, textAt } from '../test-app.ts'

test('events about a resource go to exactly the users who can read it', async () => {
  const testApp = await createTestApp()
  const { store, clock } = testApp
  const alice = await testApp.signUp('alice')
  const headers = { 'idempotency-key': 'one' }
  const made = await alice.call('POST', '/api/v2/contexts', {
    body: { name: 'web', format: 'plain', body: '' },
    headers,
  })
  const group = await alice.call('POST', '/api/v2/groups', { body: { name: 'pool' }, headers })
  const now = clock.now()
  const [contextId, groupId] = [textAt(made, 'id'), textAt(group, 'id')]
  /**
   * Age of each user's proof of membership in `cern:atlas`; for the others, what else gives them access to the context.
   */
  const ages = { fresh: 0, late: GROUP_PROOF_MS, lapsed: GROUP_PROOF_MS + 1 }
  const people = new Map<string, { readonly id: string; readonly canSee: () => Promise<boolean> }>()
  for (const login of [...Object.keys(ages), 'direct', 'member', 'stranger']) {
    const { id, call } = await testApp.signUp(login)
    people.set(login, { id, canSee: async () => (await call('GET', `/api/v2/contexts/${contextId}`)).status === 200 })
  }
  const idOf = (login: string) => people.get(login)?.id ?? ''
  const audiences = [idOf('direct'), groupId, 'cern:atlas']
  await store.write(async (tx) => {
    for (const [login, age] of Object.entries(ages)) {
      await tx.providerGroups.replace(idOf(login), 'cern', ['atlas'], now - age)
    }
    await tx.groups.addMember(groupId, idOf('member'), now)
    for (const audience of audiences) await tx.shares.set(contextId, { audience, right: 'read', sharedAt: now })
  })
  const reported = await accountsOf(store.read, audiences, now)
  for (const [login, { id, canSee }] of people) expect(reported.includes(id), login).toBe(await canSee())
  expect([...people].filter(([, { id }]) => reported.includes(id)).map(([login]) => login)).toEqual([
    ...['fresh', 'late', 'direct', 'member'],
  ])
})
