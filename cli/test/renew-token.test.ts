import { Secret } from '@muster/protocol/secret.ts'
import { expect, test } from 'vitest'
import { saveSignIn } from '../src/auth/credentials.ts'
import { openServer } from '../src/auth/server.ts'
import type { CliDeps } from '../src/deps.ts'
import { createLaptop } from './laptop.ts'

const SERVER = 'https://muster.example.org'

/** A CLI with the stored token `old`, whose coordinator responds to that with `status`. */
async function signIn(status: number, replacement: string | undefined) {
  const events: string[] = []
  const deps: CliDeps = {
    ...createLaptop().deps,
    server: SERVER,
    async fetch(_url, { headers }) {
      events.push(headers['authorization'] ?? '')
      return new Response(null, { status: events.at(-1) === 'Bearer new' ? 403 : status })
    },
    async replaceRejectedToken() {
      events.push('renewed')
      return replacement
    },
  }
  await saveSignIn(deps.environment.configFolder, SERVER, {
    token: 'old',
    login: 'ada',
    expiresAt: '2100-01-01T00:00:00Z',
  })
  const api = await openServer(deps)
  return { deps, events, api, request: (client = api) => expect(client.accounts.session()).rejects.toThrow() }
}

test('a rejected token is replaced once, and is not sent again', async () => {
  const { events, request } = await signIn(401, 'new')
  await request()
  await request()
  expect(events).toEqual(['Bearer old', 'renewed', 'Bearer new', 'Bearer new'])
})

test('a request is not repeated without a new token', async () => {
  const { events, request } = await signIn(401, undefined)
  await request()
  expect(events).toEqual(['Bearer old', 'renewed'])
})

test('another error does not replace the token', async () => {
  const { events, request } = await signIn(403, 'new')
  await request()
  expect(events).toEqual(['Bearer old'])
})

test("a request with another credential never gets this computer's", async () => {
  const { events, api, request } = await signIn(401, 'new')
  await request(api.withToken(new Secret('other')))
  expect(events).toEqual(['Bearer other'])
})

test("another coordinator never gets this one's token", async () => {
  const { deps } = await signIn(401, undefined)
  await expect(openServer({ ...deps, server: 'https://other.example.org' })).rejects.toThrow('not signed in')
})
