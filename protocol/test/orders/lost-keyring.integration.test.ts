import { expect, test } from 'vitest'
import { createApiClient } from '../../src/api/client.ts'
import { signKeyring } from '../../src/orders/keyring.ts'
import type { KeyringChange, StoredKeyring } from '../../src/wire/accounts/keyring.ts'
import { sendJson, startServer } from '../api/http-server.ts'
import { clientOf, newParty, openLaptop } from './parties.ts'

test("a coordinator that has lost the account's clients gets the list back, and this client forgets none", async () => {
  let stored: StoredKeyring = { version: 0, statements: [] }
  const changes: KeyringChange[] = []
  await using server = await startServer(({ method, body }, response) => {
    if (method !== 'PUT') return sendJson(response, 200, stored)
    changes.push(JSON.parse(body))
    response.writeHead(204).end()
  })
  const client = await openLaptop(createApiClient(server.options()))
  await client.synchronize()
  const phone = clientOf(await newParty(7), 'phone')
  const second = { ...client.keyring(), version: 2, clients: [...client.keyring().clients, phone] }
  stored = { version: 2, statements: [signKeyring(second, client.party.signer)] }
  expect(await client.synchronize()).toBe(true)

  for (const version of [1, 0]) {
    stored = { version, statements: [] }
    expect(await client.synchronize()).toBe(true)
    expect(client.keyring()).toEqual(second)
  }
  // The same version again: a lying coordinator must not make machines with a later version trust fewer clients.
  expect(changes.map(({ version, after }) => [version, after])).toEqual([
    [1, undefined],
    [2, undefined],
    [2, 0],
  ])
})
