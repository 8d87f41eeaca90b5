import { DAY_MS } from '@muster/protocol/time/units.ts'
import type { FastifyRequest } from 'fastify'
import { describe, expect, test } from 'vitest'
import { accountOf, createGuards } from '../../../src/http/auth/guard.ts'
import { DEFAULT_LIMITS } from '../../../src/limits.ts'
import { bearer, createTestApp, listAt, pick, textAt } from '../../test-app.ts'

describe('API tokens', () => {
  test('a token is limited to its scopes', async () => {
    const { app, signUp } = await createTestApp()
    const alice = await signUp('alice')
    const reader = bearer(app, await alice.token('contexts:read'))
    expect((await reader('GET', '/api/v2/contexts')).status).toBe(200)
    expect((await reader('GET', '/api/v2/session')).json['scopes']).toEqual(['contexts:read'])
    const refused = await reader('POST', '/api/v2/contexts', { body: {}, headers: { 'idempotency-key': 'k' } })
    expect([refused.status, refused.json['code']]).toEqual([403, 'scope-missing'])
    expect((await reader('GET', '/api/v2/machines')).status).toBe(403)
    expect((await reader('GET', '/api/v2/events')).status).toBe(403)
    expect((await reader('POST', '/api/v2/pairings/claim', { body: { locator: 'BBBB' } })).status).toBe(403)
  })

  test('a token cannot create, list or revoke tokens', async () => {
    const { app, signUp } = await createTestApp()
    const alice = await signUp('alice')
    const token = bearer(app, await alice.token('contexts:read', 'contexts:write'))
    const input = { name: 'more', scopes: ['machines:write'] }
    expect((await token('POST', '/api/v2/tokens', { body: input })).json['code']).toBe('session-needed')
    expect((await token('GET', '/api/v2/tokens')).status).toBe(403)
    const id = 'tok_00000000000000000000000000'
    expect((await token('DELETE', `/api/v2/tokens/${id}`)).status).toBe(403)
  })

  test('revoked, expired and unknown tokens are rejected alike', async () => {
    const { app, signUp, clock } = await createTestApp()
    const alice = await signUp('alice')
    const issued = await alice.call('POST', '/api/v2/tokens', {
      body: { name: 'a', scopes: ['contexts:read'], expiresInDays: 1 },
    })
    const revoked = await alice.token('contexts:read')
    const list = await alice.call('GET', '/api/v2/tokens')
    expect(listAt(list, 'items').map((item) => item['name'])).toEqual(['test', 'a'])
    expect(list.text).not.toContain('mst_')
    expect((await alice.call('DELETE', `/api/v2/tokens/${textAt(list, 'items.0.id')}`)).status).toBe(204)
    expect((await alice.call('DELETE', `/api/v2/tokens/${textAt(list, 'items.0.id')}`)).status).toBe(404)
    const read = (token: string) => bearer(app, token)('GET', '/api/v2/contexts')
    expect((await read(textAt(issued, 'token'))).status).toBe(200)
    await clock.advance(DAY_MS)
    for (const token of [revoked, textAt(issued, 'token'), `mst_${'a'.repeat(43)}`, 'mst_short', 'msm_wrong', '']) {
      const response = await read(token)
      expect([response.status, response.json['code']], token).toEqual([401, 'not-signed-in'])
    }
  })

  test('an open stream loses its token when that is revoked, or the last single sign-on is too old', async () => {
    const { signUp, store, clock } = await createTestApp()
    const alice = await signUp('alice')
    const limits = { ...DEFAULT_LIMITS, tokenProofMs: DAY_MS }
    const guards = createGuards({ store, clock, limits, isMarketPublic: false })
    const issued = await alice.call('POST', '/api/v2/tokens', { body: { name: 'a', scopes: ['contexts:read'] } })
    const request = { headers: { authorization: `Bearer ${textAt(issued, 'token')}` } } as FastifyRequest
    await guards.anyAccount(request)
    const principal = accountOf(request)
    const isSignedInAfterProof = async (ageMs: number) => {
      await store.write((tx) => tx.accounts.prove(alice.id, clock.now() - ageMs))
      return await guards.isStillSignedIn(principal)
    }
    expect(await guards.isStillSignedIn(principal)).toBe(true)
    expect([await isSignedInAfterProof(DAY_MS + 1), await isSignedInAfterProof(DAY_MS)]).toEqual([false, true])
    await store.write((tx) => tx.accounts.setSuspended(alice.id, clock.now()))
    expect(await guards.isStillSignedIn(principal)).toBe(false)
    await store.write((tx) => tx.accounts.setSuspended(alice.id, null))
    expect(await guards.isStillSignedIn(principal)).toBe(true)
    await alice.call('DELETE', `/api/v2/tokens/${principal.credential}`)
    expect(await guards.isStillSignedIn(principal)).toBe(false)
  })

  test('signing out with a token revokes it', async () => {
    const { app, signUp } = await createTestApp()
    const alice = await signUp('alice')
    const call = bearer(app, await alice.token('contexts:read'))
    expect((await call('DELETE', '/api/v2/session')).status).toBe(204)
    expect((await call('GET', '/api/v2/session')).status).toBe(401)
    expect((await alice.call('GET', '/api/v2/session')).status).toBe(200)
  })

  test('the last use is shown, and the number of tokens is limited', async () => {
    const { app, signUp, clock } = await createTestApp({ limits: { tokensPerAccount: 2 } })
    const alice = await signUp('alice')
    const token = await alice.token('contexts:read')
    await clock.advance(60_000)
    await bearer(app, token)('GET', '/api/v2/contexts')
    const list = await alice.call('GET', '/api/v2/tokens')
    expect(pick(list, 'items.0.lastUsedAt')).toBe('2026-11-22T12:01:00.000Z')
    await alice.token('contexts:read')
    const third = await alice.call('POST', '/api/v2/tokens', { body: { name: 'c', scopes: ['contexts:read'] } })
    expect([third.status, third.json['code']]).toEqual([409, 'too-many'])
  })

  test.each([
    [{ name: '', scopes: ['contexts:read'] }, ['/name']],
    [{ name: 'a', scopes: [] }, ['/scopes']],
    [{ name: 'a', scopes: ['root'] }, ['/scopes/0']],
    [{ scopes: ['contexts:read'], expiresInDays: 1000 }, ['/name', '/expiresInDays']],
  ])('an invalid request such as %j is explained', async (body, pointers) => {
    const { signUp } = await createTestApp()
    const alice = await signUp('alice')
    const response = await alice.call('POST', '/api/v2/tokens', { body })
    expect(response.status).toBe(400)
    expect(listAt(response, 'errors').map((item) => item['pointer'])).toEqual(pointers)
  })
})
