import { once } from 'node:events'
import { connect } from 'node:net'
import { expect, test } from 'vitest'
import { createTestApp } from '../test-app.ts'

test('a connection that has sent no request does not delay shutdown', async () => {
  const { app } = await createTestApp()
  const { port } = new URL(await app.listen({ host: '127.0.0.1', port: 0 }))
  const accepted = once(app.server, 'connection')
  const silent = connect(Number(port), '127.0.0.1')
  const ended = once(silent, 'close')
  await accepted
  await app.close()
  await ended
  expect(silent.destroyed).toBe(true)
})
