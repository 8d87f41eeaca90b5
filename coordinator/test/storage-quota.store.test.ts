import { describe, expect, test } from 'vitest'
import { MAX_EVENTS_PER_ACCOUNT } from '../src/store/system/events.ts'
import { runSql } from './store/test-database.ts'
import { createTestApp, pick, type TestPerson, textAt } from './test-app.ts'
import { DEFINITION, silentMeshes } from './test-meshes.ts'
import { claimPairing, issuePairing } from './test-pairing.ts'

const SEALED = `-----BEGIN AGE ENCRYPTED FILE-----
${`${'A'.repeat(64)}\n`.repeat(300)}-----END AGE ENCRYPTED FILE-----
`
let keys = 0

function post(person: TestPerson, path: string, body: unknown, headers: Readonly<Record<string, string>> = {}) {
  keys += 1
  return person.call('POST', path, { body, headers: { 'idempotency-key': `key-${keys}`, ...headers } })
}

const usedBytes = async (person: TestPerson) =>
  Number(pick(await person.call('GET', '/api/v2/session'), 'storage.usedBytes'))

describe("an account's storage", () => {
  test('counts all versions, sealed contexts and clusters, and is freed on deletion', async () => {
    const { signUp } = await createTestApp({ createMeshes: silentMeshes })
    const alice = await signUp('alice')
    expect(await usedBytes(alice)).toBe(0)
    const context = await post(alice, '/api/v2/contexts', { name: 'a', format: 'plain', body: 'é'.repeat(10_000) })
    expect(await usedBytes(alice)).toBe(20_000 + 1024)
    const path = `/api/v2/contexts/${textAt(context, 'id')}`
    const ifMatch = { 'if-match': context.headers['etag'] ?? '' }
    const sealed = await post(alice, `${path}/versions`, { format: 'age', body: SEALED }, ifMatch)
    expect(await usedBytes(alice)).toBe(20_000 + SEALED.length + 2 * 1024)
    const before = await usedBytes(alice)
    const cluster = await post(alice, '/api/v2/clusters', { name: 'farm', ...DEFINITION })
    expect(await usedBytes(alice)).toBeGreaterThan(before + 1024)
    const deletion = { headers: { 'if-match': cluster.headers['etag'] ?? '' } }
    await alice.call('DELETE', `/api/v2/clusters/${textAt(cluster, 'id')}`, deletion)
    await alice.call('DELETE', path, { headers: { 'if-match': sealed.headers['etag'] ?? '' } })
    expect(await usedBytes(alice)).toBe(0)
  })

  test('is limited per account, with a next step, and deleting frees space', async () => {
    const { signUp } = await createTestApp({ createMeshes: silentMeshes, limits: { storedBytesPerAccount: 50_000 } })
    const alice = await signUp('alice')
    const make = (person: TestPerson, name: string) =>
      post(person, '/api/v2/contexts', { name, format: 'plain', body: 'x'.repeat(30_000) })
    const first = await make(alice, 'first')
    const refused = await make(alice, 'second')
    expect(refused.status).toBe(409)
    expect(refused.json).toMatchObject({ code: 'quota-exceeded', hint: expect.stringContaining('Delete') })
    const path = `/api/v2/contexts/${textAt(first, 'id')}`
    const headers = { 'if-match': first.headers['etag'] ?? '' }
    const version = { format: 'plain', body: 'x'.repeat(30_000) }
    expect((await post(alice, `${path}/versions`, version, headers)).json['code']).toBe('quota-exceeded')
    const cluster = { name: 'farm', ...DEFINITION, description: 'x'.repeat(2000) }
    let made = 0
    while (made < 50 && (await post(alice, '/api/v2/clusters', { ...cluster, name: `farm-${made}` })).status === 201)
      made += 1
    expect(made).toBeLessThan(10)
    expect((await make(await signUp('bob'), 'first')).status).toBe(201)
    expect((await alice.call('DELETE', path, { headers })).status).toBe(204)
    expect((await post(alice, '/api/v2/contexts', { name: 'x', format: 'plain', body: 'small' })).status).toBe(201)
  })

  test('of one-day records and history is also limited, by count', async () => {
    const { signUp, location, store, app } = await createTestApp({ limits: { keyedChangesPerDay: 3 } })
    const alice = await signUp('alice')
    const make = () => post(alice, '/api/v2/contexts', { name: `context-${keys}`, format: 'plain', body: 'x' })
    for (const status of [201, 201, 201, 429]) expect((await make()).status).toBe(status)
    // A day later; her session would have expired.
    await runSql(location, 'update idempotent_replies set created_at = 0')
    await app.sweep()
    expect((await make()).status).toBe(201)
    // As if she had caused one more event than is retained.
    const counter = `events:${alice.id}`
    await runSql(location, `update counters set value = ${MAX_EVENTS_PER_ACCOUNT + 1} where name = '${counter}'`)
    expect((await store.read.events.bounds(alice.id)).prunedThrough).toBe(0)
    expect((await make()).status).toBe(201)
    expect((await store.read.events.bounds(alice.id)).prunedThrough).toBe(2)
  })

  test('in mailboxes has its own limit, across all pairings of the account', async () => {
    const testApp = await createTestApp({ limits: { mailboxBytesPerAccount: 3_000_000, storedBytesPerAccount: 1 } })
    const alice = await testApp.signUp('alice')
    const send = async (chars: number) => {
      const agent = await issuePairing(testApp)
      const claimId = await claimPairing(alice, agent)
      return agent.call('POST', `${agent.path}/messages`, { body: { claimId, body: 'x'.repeat(chars) } })
    }
    expect((await send(1_900_000)).status).toBe(201)
    expect((await send(1_900_000)).json['code']).toBe('mailbox-full')
    expect((await send(1000)).status).toBe(201)
  })
})
