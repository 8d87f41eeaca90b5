import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { expect, test } from 'vitest'
import { createIds } from '../../src/ids.ts'
import type { ProviderConfig } from '../../src/providers/config.ts'
import { describePerson } from '../../src/providers/person.ts'
import { register } from '../../src/providers/register.ts'
import { createTestApp } from '../test-app.ts'

const CERN: ProviderConfig = {
  name: 'cern',
  title: 'CERN',
  issuer: 'https://auth.test',
  clientId: 'muster',
  clientSecretFile: '/nowhere/secret',
  clientAuthentication: 'basic',
  scopes: 'openid email',
  claims: { login: 'preferred_username', name: 'name', groups: undefined },
  registration: 'open',
  operatorGroups: [],
}
/** Has the same name and email as an existing account. */
const LOOKALIKE = { iss: CERN.issuer, sub: '7', preferred_username: 'alice', email: 'alice@example.org' }

test('a user with the name and email of an existing account gets a separate one, or none if registration is closed', async () => {
  const { store, clock, signUp } = await createTestApp()
  const alice = await signUp('alice')
  const random = createSeededRandom(1)
  const parts = { clock, random, ids: createIds({ clock, random }) }
  const enter = (config: ProviderConfig) =>
    store.write((tx) => register(parts, tx, config, describePerson(config, LOOKALIKE, {})))
  await expect(enter({ ...CERN, registration: 'closed' })).rejects.toMatchObject({
    code: 'registration-closed',
    message: 'Nobody from CERN can create an account here.',
  })
  const { account, takenLogin } = await enter(CERN)
  expect([account.login, takenLogin]).toEqual(['alice-2', 'alice'])
  expect(account.id).not.toBe(alice.id)
})

test('a provider that admits certain groups registers only their members', async () => {
  const { store, clock } = await createTestApp()
  const random = createSeededRandom(1)
  const parts = { clock, random, ids: createIds({ clock, random }) }
  const config: ProviderConfig = { ...CERN, claims: { ...CERN.claims, groups: 'groups' }, registration: ['atlas'] }
  const enter = (groups: readonly string[]) =>
    store.write((tx) => register(parts, tx, config, describePerson(config, { ...LOOKALIKE, groups }, {})))
  for (const groups of [[], ['cms']]) await expect(enter(groups)).rejects.toMatchObject({ code: 'registration-closed' })
  expect((await enter(['cms', 'atlas'])).account.login).toBe('alice')
})
