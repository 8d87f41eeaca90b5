import { expect, test } from 'vitest'
import { createTestApp } from '../test-app.ts'

const headers = { 'accept-encoding': 'gzip, br' }

test('lists are compressed, but texts that may contain secrets never are', async () => {
  const { signUp } = await createTestApp()
  const { call } = await signUp('alice')
  const body = `[amiconfig]\nplugins=cernvm\n[cernvm]\nusers=ann:ann:${'secret'.repeat(500)}\n`
  const made = await call('POST', '/api/v2/contexts', {
    headers: { 'idempotency-key': 'one' },
    body: { name: 'ann', description: 'x'.repeat(1500), format: 'plain', body, note: '' },
  })
  const path = `/api/v2/contexts/${made.json['id']}`
  expect((await call('GET', '/api/v2/contexts', { headers })).headers['content-encoding']).toBe('br')
  for (const address of [path, `${path}/versions/1`]) {
    const response = await call('GET', address, { headers })
    expect([response.status, response.headers['content-encoding']], address).toEqual([200, undefined])
  }
})
