import { expect, test } from 'vitest'
import { scalingProtocolHandler } from '../../src/scaling/scale-request-handler.ts'

const serve = scalingProtocolHandler(({ number = 0 }) => ({
  number: number + 1,
  isReady: true,
  machines: 0,
  services: [],
}))
const send = (text: string) => serve(new TextEncoder().encode(text), 'head', new AbortController().signal)

test('a request gets a JSON response', async () => {
  expect(JSON.parse(new TextDecoder().decode(await send('{"number":4}')))).toMatchObject({ number: 5 })
})

test.each(['', '[]', '{"number":-1}', '{"targets":[{"service":"worker","count":1e9,"idle":[],"why":[]}]}'])(
  'a malformed request is refused: %j',
  async (text) => {
    await expect(send(text)).rejects.toMatchObject({ code: 'malformed' })
  },
)
