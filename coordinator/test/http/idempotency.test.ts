import { silentLog } from '@muster/runtime/logging/log.ts'
import Fastify from 'fastify'
import { expect, onTestFinished, test } from 'vitest'
import { sendProblem } from '../../src/http/errors/problem.ts'
import { createIdempotencyGuard } from '../../src/http/idempotency.ts'
import { createTestApp } from '../test-app.ts'

test('a duplicate of an in-flight request must retry later, but other requests proceed', async () => {
  const { store, clock, signUp } = await createTestApp()
  const alice = await signUp('alice')
  const runIdempotent = createIdempotencyGuard({ store, clock })
  const isBegun = Promise.withResolvers<void>()
  const gate = Promise.withResolvers<void>()
  const app = Fastify()
  onTestFinished(() => app.close())
  app.decorateRequest('publicOrigin', () => 'http://localhost')
  app.setErrorHandler((error, request, reply) => sendProblem(error, request, reply, silentLog))
  app.post('/slow', async (request, reply) => {
    return runIdempotent(request, reply, alice.id, async () => {
      isBegun.resolve()
      await gate.promise
      return { status: 201, headers: {}, body: { made: true } }
    })
  })
  const post = (key: string) =>
    app.inject({ method: 'POST', url: '/slow', payload: {}, headers: { 'idempotency-key': key } })

  const first = post('k')
  await isBegun.promise
  const twin = await post('k')
  expect([twin.statusCode, twin.json().code, twin.headers['retry-after']]).toEqual([409, 'request-in-flight', '1'])
  const other = post('another')
  gate.resolve()
  expect([(await first).statusCode, (await other).statusCode]).toEqual([201, 201])
  const replayed = await post('k')
  expect([replayed.statusCode, replayed.headers['idempotency-replayed']]).toEqual([201, 'true'])
})
