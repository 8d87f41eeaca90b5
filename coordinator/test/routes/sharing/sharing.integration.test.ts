import { expect, test } from 'vitest'
import { bearer, createTestApp, listAt, type TestAppOptions, type TestPerson, textAt } from '../../test-app.ts'

const PATH = '/api/v2/contexts'
let keys = 0

function write(person: TestPerson, path: string, body: object, key = `key-${keys++}`) {
  return person.call('POST', path, { body, headers: { 'idempotency-key': key, 'if-match': '*' } })
}

/** Alice has the context `web`; Bob and Mallory have accounts. */
async function start(options: TestAppOptions = {}) {
  const testApp = await createTestApp(options)
  const [alice, bob, mallory] = [
    await testApp.signUp('alice'),
    await testApp.signUp('bob'),
    await testApp.signUp('mallory'),
  ]
  const made = await write(alice, PATH, { name: 'web', format: 'plain', body: 'the first text' }, 'first')
  const path = `${PATH}/${textAt(made, 'id')}`
  const share = (name: string, right: string, by = alice) =>
    by.call('PUT', `${path}/shares`, { body: { with: name, right } })
  const unshare = (name: string, by = alice) => by.call('DELETE', `${path}/shares?with=${name}`)
  return { testApp, alice, bob, mallory, path, share, unshare }
}

const sharedWith = async (person: TestPerson) =>
  listAt(await person.call('GET', `${PATH}?isShared=true`), 'items').map(({ owner, name, right }) => [
    owner,
    name,
    right,
  ])

test('each right allows its own actions and includes the weaker rights', async () => {
  const { bob, path, share } = await start()
  const version = { format: 'plain', body: 'of bob' }
  const tries = async () => [
    (await bob.call('GET', `${path}/versions/1`)).status,
    (await write(bob, `${path}/versions`, version)).status,
    (await bob.call('PATCH', path, { body: { name: 'bobs' }, headers: { 'if-match': '*' } })).status,
    (await bob.call('DELETE', path, { headers: { 'if-match': '*' } })).status,
    (await bob.call('GET', `${path}/shares`)).status,
    (await bob.call('PUT', `${path}/shares`, { body: { with: 'mallory', right: 'read' } })).status,
  ]
  expect(await tries()).toEqual([404, 404, 404, 404, 404, 404])
  for (const right of ['read', 'use']) {
    expect((await share('bob', right)).status).toBe(204)
    expect(await tries(), right).toEqual([200, 403, 403, 403, 403, 403])
  }
  await share('bob', 'edit')
  expect(await tries()).toEqual([200, 201, 403, 403, 403, 403])
  expect((await bob.call('GET', path)).json).toMatchObject({ owner: 'alice', right: 'edit', latest: { version: 2 } })
})

test("lists show what is shared, by whom and with which right; shared names never shadow the user's own", async () => {
  const { alice, bob, mallory, share } = await start()
  await share('bob', 'use')
  await write(bob, PATH, { name: 'web', format: 'plain', body: 'my own' })
  expect(await sharedWith(bob)).toEqual([['alice', 'web', 'use']])
  expect([await sharedWith(alice), await sharedWith(mallory)]).toEqual([[], []])
  const own = await bob.call('GET', `${PATH}?name=web`)
  expect(listAt(own, 'items').map(({ owner }) => owner)).toEqual([undefined])
  const ofAlice = (person: TestPerson) => person.call('GET', `${PATH}?name=web&owner=alice`)
  expect(listAt(await ofAlice(bob), 'items')).toHaveLength(1)
  expect(listAt(await ofAlice(alice), 'items')).toHaveLength(1)
  expect((await ofAlice(mallory)).text).toBe((await mallory.call('GET', `${PATH}?owner=nobody-here`)).text)
})

test('a revoked right is gone at the next request, also for tokens and stored responses', async () => {
  const { testApp, bob, path, share, unshare } = await start()
  await share('bob', 'edit')
  const token = bearer(testApp.app, await bob.token('contexts:read', 'contexts:write'))
  const publish = () => write(bob, `${path}/versions`, { format: 'plain', body: 'of bob' }, 'the-same')
  expect([(await publish()).status, (await publish()).headers['idempotency-replayed']]).toEqual([201, 'true'])
  expect((await token('GET', path)).status).toBe(200)
  await share('bob', 'read')
  expect([(await publish()).status, (await token('GET', path)).status]).toEqual([403, 200])
  await unshare('bob')
  expect([(await publish()).status, (await token('GET', path)).status, await sharedWith(bob)]).toEqual([404, 404, []])
  expect((await unshare('bob')).status).toBe(404)
})

test('events about a context go to the users who can currently see it', async () => {
  const { testApp, alice, bob, mallory, path, share, unshare } = await start()
  const publish = () => write(alice, `${path}/versions`, { format: 'plain', body: `text ${keys}` })
  const reported = async (person: TestPerson) =>
    (await testApp.store.read.events.after(person.id, 0, 100))
      .filter(({ subject }) => path.endsWith(subject))
      .map(({ type, data }) => `${type} ${data['right'] ?? data['version'] ?? ''}`)
  await publish()
  await share('bob', 'read')
  await publish()
  await unshare('bob')
  await publish()
  expect(await reported(bob)).toEqual(['share-changed read', 'context-version-published 3', 'share-changed '])
  expect(await reported(mallory)).toEqual([])
  expect(await reported(alice)).toHaveLength(6)
})

test('guessing names is soon rate limited, even for names that exist', async () => {
  const { testApp, bob, share } = await start({ limits: { wrongNamesPerAccount: { count: 2, windowMs: 60_000 } } })
  const codes = []
  for (const name of ['carol', 'dave', 'bob']) codes.push((await share(name, 'read')).json['code'])
  expect(codes).toEqual(['unknown-person', 'unknown-person', 'slow-down'])
  expect(await sharedWith(bob)).toEqual([])
  await testApp.clock.advance(60_000)
  expect((await share('bob', 'read')).status).toBe(204)
})

test('a recipient can give up a share, and it is removed with either account', async () => {
  const { testApp, alice, bob, mallory, path, share, unshare } = await start()
  await share('bob', 'use')
  await share('mallory', 'use')
  expect((await unshare('mallory', bob)).status).toBe(403)
  expect((await unshare('bob', bob)).status).toBe(204)
  expect(await sharedWith(bob)).toEqual([])
  await mallory.call('DELETE', '/api/v2/account', { body: { password: 'correct horse battery' } })
  expect(listAt(await alice.call('GET', `${path}/shares`), 'items')).toEqual([])
  await share('bob', 'use')
  await alice.call('DELETE', '/api/v2/account', { body: { password: 'correct horse battery' } })
  expect(await sharedWith(bob)).toEqual([])
  expect(await testApp.store.read.shares.of(path.split('/').at(-1) ?? '')).toEqual([])
})
