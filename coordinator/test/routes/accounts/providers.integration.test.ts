import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DAY_MS } from '@muster/protocol/time/units.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { exportJWK, generateKeyPair, type JWTPayload, SignJWT } from 'jose'
import { describe, expect, test } from 'vitest'
import { proveBrowser } from '../../../src/providers/browser-proof.ts'
import type { ProviderConfig } from '../../../src/providers/config.ts'
import { issueToken } from '../../../src/token.ts'
import { runSql } from '../../store/test-database.ts'
import { bearer, createTestApp, listAt, PASSWORD, type TestApp, type TestPerson } from '../../test-app.ts'
import { untilWaiting } from '../../test-pairing.ts'

/** Nothing listens on port 1, and the file does not exist. */
const DOWN: ProviderConfig = {
  name: 'cern',
  title: 'CERN',
  issuer: 'http://127.0.0.1:1',
  clientId: 'muster',
  clientSecretFile: '/nowhere/secret',
  clientAuthentication: 'basic',
  scopes: 'openid',
  claims: { login: 'preferred_username', name: 'name', groups: undefined },
  registration: 'open',
  operatorGroups: [],
}

const begin = (call: TestPerson['call'], purpose: string) =>
  call('POST', '/api/v2/providers/cern/requests', { body: { purpose } })

/** An account that has only ever signed in through the provider. */
async function withoutPassword(testApp: TestApp): Promise<TestPerson> {
  const alice = await testApp.signUp('alice')
  await testApp.store.write(async (tx) => {
    for (const [index, issuer] of [DOWN.issuer, 'https://gone.test'].entries()) {
      const id = `idn_0000000000000000000000000${index}`
      await tx.identities.link({ id, issuer, subject: '7', accountId: alice.id, name: 'Alice', linkedAt: 1 })
    }
    await tx.accounts.prove(alice.id, testApp.clock.now())
  })
  await runSql(testApp.location, `delete from identities where issuer = 'password' and account_id = '${alice.id}'`)
  return alice
}

describe('an identity provider that is down', () => {
  test('blocks neither startup nor password sign-in', async () => {
    const { call, signUp, log } = await createTestApp({ providers: [DOWN] })
    const meta = await call('GET', '/.well-known/muster.json')
    expect(listAt(meta, 'providers')).toEqual([{ name: 'cern', title: 'CERN' }])
    const refused = await begin(call, 'sign-in')
    expect([refused.status, refused.json['code']]).toEqual([503, 'provider-unavailable'])
    expect(log()).toContain('identity provider unavailable')
    expect((await (await signUp('alice')).call('GET', '/api/v2/session')).status).toBe(200)
  })

  test('is distinguished from an unknown provider', async () => {
    const { call } = await createTestApp()
    expect((await begin(call, 'sign-in')).json['code']).toBe('unknown-provider')
    expect((await call('GET', '/.well-known/muster.json')).json['providers']).toBeUndefined()
  })
})

describe('an account without a password', () => {
  test('has API tokens that need a sign-in within thirty days, and work again after the next', async () => {
    const testApp = await createTestApp({ providers: [DOWN] })
    const alice = await withoutPassword(testApp)
    const bob = await testApp.signUp('bob')
    const [own, other] = [await alice.token('contexts:read'), await bob.token('contexts:read')]
    const send = async (token: string) => (await bearer(testApp.app, token)('GET', '/api/v2/contexts')).json['code']
    await testApp.clock.advance(30 * DAY_MS)
    expect(await send(own)).toBeUndefined()
    await testApp.clock.advance(1)
    expect([await send(own), await send(other)]).toEqual(['sign-in-too-old', undefined])
    await testApp.store.write((tx) => tx.accounts.prove(alice.id, testApp.clock.now()))
    expect(await send(own)).toBeUndefined()
  })

  test('can be deleted only after a recent identity confirmation', async () => {
    const testApp = await createTestApp({ providers: [DOWN] })
    const alice = await withoutPassword(testApp)
    const remove = () => alice.call('DELETE', '/api/v2/account', { body: {} })
    expect([(await remove()).status, (await remove()).json['code']]).toEqual([403, 'confirmation-needed'])
    const [session] = await testApp.store.read.sessions.list(alice.id, 0, { limit: 1 })
    const confirm = () =>
      testApp.store.write((tx) => tx.sessions.confirm(session?.tokenHash ?? '', testApp.clock.now()))
    await confirm()
    await testApp.clock.advance(10 * 60_000 + 1)
    expect((await remove()).json['code']).toBe('confirmation-needed')
    await confirm()
    expect((await remove()).status).toBe(204)
  })

  test('can unlink identities, except the last one', async () => {
    const testApp = await createTestApp({ providers: [DOWN] })
    const alice = await withoutPassword(testApp)
    const listed = await alice.call('GET', '/api/v2/identities')
    expect(listed.json).toMatchObject({ hasPassword: false, isConfirmed: false })
    const [first, second] = listAt(listed, 'items')
    expect([first?.['provider'], second?.['provider']]).toEqual([{ name: 'cern', title: 'CERN' }, undefined])
    await testApp.store.write((tx) => tx.providerGroups.replace(alice.id, 'cern', ['atlas'], testApp.clock.now()))
    const bob = await testApp.signUp('bob')
    expect((await bob.call('DELETE', `/api/v2/identities/${first?.['id']}`)).status).toBe(404)
    expect((await alice.call('DELETE', `/api/v2/identities/${first?.['id']}`)).status).toBe(204)
    expect(await testApp.store.read.providerGroups.of(alice.id, 0)).toEqual([])
    const last = await alice.call('DELETE', `/api/v2/identities/${second?.['id']}`)
    expect([last.status, last.json['code']]).toEqual([409, 'last-identity'])
  })
})

test('an account with a password confirms with it before anything is linked', async () => {
  const testApp = await createTestApp({ providers: [DOWN] })
  const alice = await testApp.signUp('alice')
  expect((await begin(testApp.call, 'link')).json['code']).toBe('not-signed-in')
  expect((await begin(alice.call, 'link')).json['code']).toBe('confirmation-needed')
  const confirm = (password: string) => alice.call('PUT', '/api/v2/session/confirmation', { body: { password } })
  expect((await confirm('not her password')).json['code']).toBe('wrong-password')
  expect((await confirm(PASSWORD)).status).toBe(204)
  expect((await begin(alice.call, 'link')).json['code']).toBe('provider-unavailable')
  expect((await alice.call('DELETE', '/api/v2/account', { body: {} })).status).toBe(204)
  expect((await alice.call('GET', '/api/v2/session')).json['code']).toBe('not-signed-in')
})

test('a flood of callbacks from one network is throttled, since each causes a request to the provider', async () => {
  const limits = { providerRepliesPerNetwork: { count: 1, windowMs: 60_000, turnMs: 5000 } }
  const testApp = await createTestApp({ providers: [DOWN], limits })
  const token = issueToken('msb', createSeededRandom(7))
  const reply = (from: string) => {
    const { state } = proveBrowser(token, 'cern', 'sign-in', createSeededRandom(1))
    const headers = { cookie: `__Host-muster-browser=${token}` }
    const body = { query: `?code=guessed&state=${state}` }
    return testApp.call('POST', '/api/v2/providers/cern/replies', { body, headers, from })
  }
  expect((await reply('198.51.100.1')).json['code']).toBe('provider-unavailable')
  const slowed = reply('198.51.100.2')
  await untilWaiting(testApp)
  expect((await reply('203.0.113.1')).json['code']).toBe('provider-unavailable')
  await testApp.clock.advance(5000)
  expect((await slowed).json['code']).toBe('provider-unavailable')
})

describe('a provider at which a user signs out', () => {
  test("ends the user's sessions with a fresh token signed for this client", async () => {
    await using provider = await startSigningProvider()
    const testApp = await createTestApp({ providers: [provider.config] })
    const [alice, bob] = [await testApp.signUp('alice'), await testApp.signUp('bob')]
    const identity = { id: `idn_${'0'.repeat(26)}`, issuer: provider.config.issuer, subject: '7', linkedAt: 1 }
    await testApp.store.write((tx) => tx.identities.link({ ...identity, accountId: alice.id, name: 'Alice' }))
    const now = Math.floor(testApp.clock.now() / 1000)
    const right = { sub: '7', aud: 'muster', iat: now, events: { [LOGOUT]: {} } }
    const send = async (claims: JWTPayload) => {
      const payload = new URLSearchParams({ logout_token: await provider.sign(claims) }).toString()
      const headers = { 'content-type': 'application/x-www-form-urlencoded' }
      const { app } = testApp
      return (await app.inject({ method: 'POST', url: '/api/v2/providers/cern/logout', headers, payload })).statusCode
    }
    const isSignedIn = async ({ call }: TestPerson) => (await call('GET', '/api/v2/session')).status === 200

    const wrong = [
      { aud: 'another' },
      { iss: 'https://else.test' },
      { iat: now - 3600 },
      { events: {} },
      { nonce: 'x' },
    ]
    for (const claims of wrong) expect(await send({ ...right, ...claims }), JSON.stringify(claims)).toBe(400)
    expect(await send({ ...right, sub: 'nobody here' })).toBe(200)
    expect(await isSignedIn(alice)).toBe(true)
    // The provider's clock may be ahead.
    expect(await send({ ...right, iat: now + 120 })).toBe(200)
    expect([await isSignedIn(alice), await isSignedIn(bob)]).toEqual([false, true])
  })

  test('gets a retryable error while its keys cannot be fetched', async () => {
    await using provider = await startSigningProvider(500)
    const { app, log } = await createTestApp({ providers: [provider.config] })
    const payload = new URLSearchParams({ logout_token: await provider.sign({ sub: '7' }) }).toString()
    const headers = { 'content-type': 'application/x-www-form-urlencoded' }
    const refused = await app.inject({ method: 'POST', url: '/api/v2/providers/cern/logout', headers, payload })
    expect([refused.statusCode, refused.json().code]).toEqual([503, 'provider-unavailable'])
    expect(log()).toContain('identity provider unavailable')
  })
})

const LOGOUT = 'http://schemas.openid.net/event/backchannel-logout'

/** The signing part of an identity provider. @param keyStatus - HTTP status of its key endpoint */
async function startSigningProvider(keyStatus = 200) {
  const { privateKey, publicKey } = await generateKeyPair('RS256')
  const keys = [{ ...(await exportJWK(publicKey)), alg: 'RS256', kid: 'one' }]
  const server = createServer(({ url }, response) => {
    response.setHeader('content-type', 'application/json')
    if (url === '/keys') response.statusCode = keyStatus
    response.end(JSON.stringify(url === '/keys' ? { keys } : { issuer, jwks_uri: `${issuer}/keys` }))
  })
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  const issuer = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const folder = mkdtempSync(join(tmpdir(), 'muster-provider-'))
  const clientSecretFile = join(folder, 'secret')
  writeFileSync(clientSecretFile, 'secret', { mode: 0o600 })
  return {
    config: { ...DOWN, issuer, clientSecretFile },
    sign: (claims: JWTPayload) =>
      new SignJWT({ iss: issuer, jti: 'one', ...claims })
        .setProtectedHeader({ alg: 'RS256', kid: 'one' })
        .sign(privateKey),
    async [Symbol.asyncDispose]() {
      server.close()
      server.closeAllConnections()
      await once(server, 'close')
      rmSync(folder, { recursive: true })
    },
  }
}
