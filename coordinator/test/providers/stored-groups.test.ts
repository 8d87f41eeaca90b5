import { expect, test } from 'vitest'
import { groupsToStore, MAX_STORED_GROUPS } from '../../src/providers/stored-groups.ts'
import { createTestApp } from '../test-app.ts'

const CERN = { name: 'cern', operatorGroups: ['admins'] }

test('out of thousands of groups, those that grant rights are kept, wherever they are in the list', async () => {
  const { store } = await createTestApp()
  const share = (audience: string) =>
    store.write((tx) => tx.shares.set('ctx_1', { audience, right: 'read', sharedAt: 1 }))
  await share('cern:atlas')
  await share('desy:cms')
  const many = Array.from({ length: MAX_STORED_GROUPS }, (_, index) => `g${index}`)
  const keep = (groups: readonly string[]) => store.write((tx) => groupsToStore(tx, CERN, groups))
  const kept = await keep([...many, 'cms', 'atlas', 'admins'])
  expect(kept).toHaveLength(MAX_STORED_GROUPS)
  expect([kept.slice(0, 3), kept.includes('cms')]).toEqual([['atlas', 'admins', 'g0'], false])
  expect(await keep(['cms', 'atlas'])).toEqual(['cms', 'atlas'])
})
