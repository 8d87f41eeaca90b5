import { expect, test } from 'vitest'
import { createTestApp, listAt, textAt } from '../test-app.ts'

test.each([
  '/api/v2/contexts/ctx_123',
  '/api/v2/contexts/ctx_00000000000000000000000000/versions/one',
  '/api/v2/machines/mch_0000000000000000000000000',
  '/api/v2/clusters/CLU_00000000000000000000000000',
  '/api/v2/clusters/clu_0/mesh',
])('a malformed URL gets the same response as any unknown URL: %s', async (path) => {
  const { signUp } = await createTestApp()
  const { call } = await signUp('alice')
  const response = await call('GET', path)
  expect([response.status, textAt(response, 'code')]).toEqual([404, 'not-found'])
})

test('a malformed string gets a plain description of the expected format', async () => {
  const { call } = await createTestApp()
  const response = await call('POST', '/api/v2/accounts', { body: { login: 'Ann A.', password: 'long enough it is' } })
  expect(response.status).toBe(400)
  expect(listAt(response, 'errors')).toEqual([
    { pointer: '/login', detail: expect.stringMatching(/^must be: 2 to 40 lower-case letters/) },
  ])
})

test('a NUL character is refused without showing a pattern', async () => {
  const { signUp } = await createTestApp()
  const { call } = await signUp('alice')
  const response = await call('GET', '/api/v2/contexts?query=a%00b')
  expect(listAt(response, 'errors')).toEqual([
    {
      pointer: '/querystring/query',
      detail: expect.stringMatching(/^(must be: |contains characters that are not allowed)/),
    },
  ])
})

test('every pattern that a body can violate has a plain description', async () => {
  const { call } = await createTestApp()
  const { json } = await call('GET', '/openapi.json')
  const bare: string[] = []
  const walk = (value: unknown, path: string): void => {
    if (typeof value !== 'object' || value === null) return
    if ('pattern' in value && typeof value.pattern === 'string' && !('description' in value)) bare.push(path)
    for (const [name, part] of Object.entries(value)) walk(part, `${path}/${name}`)
  }
  for (const [path, methods] of Object.entries(Object(json['paths']))) {
    for (const [method, route] of Object.entries(Object(methods))) walk(Object(route).requestBody, `${method} ${path}`)
  }
  expect(bare).toEqual([])
})
