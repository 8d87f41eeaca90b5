import { expect, test } from 'vitest'
import { appointOperator } from '../../src/administration/operators.ts'
import { bearer, type Call, createTestApp, listAt, pick, type TestAppOptions, textAt } from '../test-app.ts'

const API = '/api/v2'
const LISTING = { version: 1, summary: 'A tool', description: '', tags: [], license: 'MIT' }

async function start(options: TestAppOptions = {}) {
  const testApp = await createTestApp(options)
  const alice = await testApp.signUp('alice')
  async function create(name: string) {
    const body = { name, format: 'plain', body: 'text' }
    return textAt(await alice.call('POST', `${API}/contexts`, { body, headers: { 'idempotency-key': name } }), 'id')
  }
  async function publish(name: string, card: object = {}) {
    const id = await create(name)
    await testApp.clock.advance(1000)
    expect(
      (await alice.call('PUT', `${API}/contexts/${id}/publication`, { body: { ...LISTING, ...card } })).status,
    ).toBe(200)
    return id
  }
  return { testApp, alice, create, publish }
}

/** The names in a list. Pages have one entry, so that every cursor is used. */
async function names(call: Call, query = '', after = ''): Promise<readonly unknown[]> {
  const page = await call('GET', `${API}/market?limit=1&${query}${after}`)
  const cursor = pick(page, 'nextCursor')
  const rest = cursor === undefined ? [] : await names(call, query, `&cursor=${cursor}`)
  return [...listAt(page, 'items').map(({ name }) => name), ...rest]
}

test('every order combines with searches and filters', async () => {
  const { alice, publish } = await start()
  const starred = await publish('starred', { title: `Z${'語'.repeat(99)}`, category: 'batch' })
  await publish('titled', { title: 'best tool' })
  await publish('recent', { title: 'Middle', category: 'batch' })
  const old = await publish('old', { title: 'A tool' })
  for (const id of [starred, old]) await alice.call('PUT', `${API}/market/${id}/star`)
  const expected = {
    '': 'old recent titled starred',
    'sort=newest': 'old recent titled starred',
    'sort=stars': 'old starred recent titled',
    'sort=title': 'old titled recent starred',
    'query=tool': 'old titled recent starred',
    'query=middle': 'recent',
    'query=tool&sort=stars&category=batch&kind=context&owner=alice': 'starred recent',
    'kind=cluster': '',
  }
  for (const [query, order] of Object.entries(expected))
    expect((await names(alice.call, query)).join(' '), query).toBe(order)
})

test('publishing again keeps the card, and an image is not an icon', async () => {
  const { alice, publish } = await start()
  const card = { title: 'Genomes', category: 'software', icon: 'dna' }
  const path = `${API}/contexts/${await publish('genomes', card)}/publication`
  expect((await alice.call('PUT', path, { body: LISTING })).json).toMatchObject(card)
  const body = { ...LISTING, icon: 'https://elsewhere.test/dot.png' }
  expect((await alice.call('PUT', path, { body })).json).toMatchObject({ code: 'invalid-request' })
})

test('the market requires an account by default', async () => {
  const { testApp, publish } = await start()
  for (const path of ['market', `market/${await publish('listed')}`])
    expect((await testApp.call('GET', `${API}/${path}`)).status).toBe(401)
})

test('visitors of a public market can read listed entries and nothing else', async () => {
  const { testApp, alice, create, publish } = await start({ isMarketPublic: true })
  const { call } = testApp
  const listed = await publish('listed')
  const withdrawn = await publish('withdrawn')
  await alice.call('DELETE', `${API}/contexts/${withdrawn}/publication?version=1`)
  const hidden = await publish('hidden')
  await testApp.store.write((tx) => appointOperator(tx, alice.id, { actor: alice.id, at: testApp.clock.now() }))
  await alice.call('PUT', `${API}/administration/market/${hidden}`, { body: { isHidden: true } })
  const shared = await create('shared')
  await alice.call('POST', `${API}/groups`, { body: { name: 'lab' }, headers: { 'idempotency-key': 'lab' } })
  const share = await alice.call('PUT', `${API}/contexts/${shared}/shares`, {
    body: { with: 'alice/lab', right: 'use' },
  })
  expect(share.status).toBeLessThan(300)
  for (const id of [shared, withdrawn, hidden, await create('private')])
    expect((await call('GET', `${API}/market/${id}`)).status).toBe(404)
  for (const query of ['', 'query=alice']) expect(await names(call, query)).toEqual(['listed'])

  await alice.call('PUT', `${API}/market/${listed}/star`)
  expect((await call('GET', `${API}/market/${listed}`)).json).toMatchObject({ stars: 1, isStarred: false })
  expect((await alice.call('GET', `${API}/market/${listed}`)).json).toMatchObject({ isStarred: true })
  expect((await call('PUT', `${API}/market/${listed}/star`)).status).toBe(401)
  expect((await call('GET', `${API}/contexts/${listed}/versions/1`)).status).toBe(401)
  expect((await bearer(testApp.app, 'invalid')('GET', `${API}/market`)).status).toBe(401)
})

test('visitors are rate limited, and users at the same address are not', async () => {
  const { testApp, alice } = await start({
    isMarketPublic: true,
    limits: { marketReadsPerHost: { count: 2, windowMs: 60_000 } },
  })
  const visit = async () => (await testApp.call('GET', `${API}/market`)).status
  expect([await visit(), await visit(), await visit()]).toEqual([200, 200, 429])
  expect((await testApp.call('GET', `${API}/market`, { from: '192.0.2.77' })).status).toBe(200)
  expect((await alice.call('GET', `${API}/market`)).status).toBe(200)
  await testApp.clock.advance(61_000)
  expect(await visit()).toBe(200)
})
