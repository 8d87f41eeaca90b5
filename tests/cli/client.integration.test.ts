import { createApiClient } from '@muster/protocol/api/client.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { type Person, signUp } from '../running/account.ts'
import { failureCode } from '../running/claim.ts'
import { type CoordinatorHere, startCoordinatorHere } from './harness/in-process-coordinator.ts'

let coordinator: CoordinatorHere
let alice: Person
beforeAll(async () => {
  coordinator = await startCoordinatorHere()
  alice = await signUp(coordinator.url, 'alice')
})
afterAll(() => coordinator.stop())

const PLAIN = { description: '', note: '', format: 'plain', body: '[cernvm]\n' } as const

describe('the client against a real coordinator', () => {
  test("reads the coordinator's info without signing in", async () => {
    const stranger = createApiClient({
      baseUrl: coordinator.url,
      random: systemRandom,
      fetch: (url, init) => fetch(url, init),
    })
    expect(await stranger.meta()).toMatchObject({ name: 'muster', apiVersions: ['v2'] })
    expect(await failureCode(stranger.accounts.session())).toBe('not-signed-in')
  })

  test('lists, creates and revokes tokens', async () => {
    const { token, info } = await alice.api.accounts.createToken({
      name: 'reader',
      scopes: ['contexts:read'],
      expiresInDays: 1,
    })
    expect((await alice.api.accounts.listTokens()).items).toContainEqual(info)
    const reader = createApiClient({
      baseUrl: coordinator.url,
      random: systemRandom,
      fetch: (url, init) => fetch(url, init),
      token: new Secret(token),
    })
    expect(await reader.accounts.session()).toMatchObject({ scopes: ['contexts:read'] })
    expect(await failureCode(reader.contexts.create({ name: 'no', ...PLAIN }))).toBe('scope-missing')
    await alice.api.accounts.revokeToken(info.id)
    expect(await failureCode(reader.accounts.session())).toBe('not-signed-in')
  })

  test('updates a context with its validator, and receives the current one when it is stale', async () => {
    const { value, etag } = await alice.api.contexts.create({ name: 'tagged', ...PLAIN })
    const changed = await alice.api.contexts.change(value.id, { description: 'new' }, etag)
    expect(changed.etag).not.toBe(etag)
    const stale = alice.api.contexts.change(value.id, { description: 'newer' }, etag)
    await expect(stale).rejects.toMatchObject({ code: 'precondition-failed', status: 412, etag: changed.etag })
    await alice.api.contexts.saveVersion(value.id, { format: 'plain', body: '[cernvm]\nx=1\n', note: '' }, changed.etag)
    expect((await alice.api.contexts.listVersions(value.id)).items.map(({ version }) => version)).toEqual([2, 1])
  })
})
