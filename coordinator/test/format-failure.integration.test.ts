import { once } from 'node:events'
import { createServer } from 'node:net'
import { expect, test } from 'vitest'
import { formatFailure } from '../src/format-failure.ts'

test('a port in use is reported with a next step', async () => {
  const first = createServer().listen(0, '127.0.0.1')
  await once(first, 'listening')
  try {
    const { port } = first.address() as { port: number }
    const [error] = await once(createServer().listen(port, '127.0.0.1'), 'error').catch((reason) => [reason])
    expect(formatFailure(error)).toEqual({
      message: `Another program is already listening on 127.0.0.1:${port}`,
      hint: expect.stringContaining('--listen'),
    })
  } finally {
    first.close()
  }
})

test('other errors keep their message, and their next step if they have one', () => {
  expect(formatFailure(new Error('odd'))).toEqual({ message: 'odd' })
  expect(formatFailure(Object.assign(new Error('odd'), { hint: 'Try again.' }))).toEqual({
    message: 'odd',
    hint: 'Try again.',
  })
})
