import { expect, test } from 'vitest'
import { createTestApp, listAt, type TestPerson } from '../../test-app.ts'
import { exchange, pairMachine, statusBody } from '../../test-pairing.ts'

const PATH = '/api/v2/machines'

/** Alice has a machine with a context; Bob and Mallory have accounts. */
async function start() {
  const testApp = await createTestApp()
  const alice = await testApp.signUp('alice')
  const [bob, mallory] = [await testApp.signUp('bob'), await testApp.signUp('mallory')]
  const machine = await pairMachine(testApp, alice)
  const path = `${PATH}/${machine.id}`
  const share = async (right: string, name = 'bob') =>
    (await alice.call('PUT', `${path}/shares`, { body: { with: name, right } })).status
  const report = (change: Readonly<Record<string, unknown>>) => exchange(machine, { status: statusBody(change) })
  return { testApp, alice, bob, mallory, machine, path, share, report }
}

const sharedWith = async (person: TestPerson) =>
  listAt(await person.call('GET', `${PATH}?isShared=true`), 'items').map(({ owner, right }) => [owner, right])

test('a reader of a machine sees its state and owner, but no owner-only details', async () => {
  const { alice, bob, mallory, path, share, report } = await start()
  const context = { name: 'web', version: 3 }
  await report({ context, pinRequests: { isAccepted: false } })
  expect((await bob.call('GET', path)).status).toBe(404)
  expect(await share('read')).toBe(204)
  const seen = await bob.call('GET', path)
  expect(seen.json).toMatchObject({ owner: 'alice', right: 'read', isOnline: true, status: statusBody({ context }) })
  expect(seen.text).not.toContain('pinRequests')
  expect((await alice.call('GET', path)).text).toContain('pinRequests')
  expect([await sharedWith(bob), await sharedWith(alice), await sharedWith(mallory)]).toEqual([
    [['alice', 'read']],
    [],
    [],
  ])
  expect(listAt(await bob.call('GET', PATH), 'items')).toEqual([])
  expect(listAt(await bob.call('GET', `${PATH}?owner=alice`), 'items')).toHaveLength(1)
  expect(listAt(await mallory.call('GET', `${PATH}?owner=alice`), 'items')).toEqual([])
})

test('current readers are notified of a rename or deletion, and only the owner of status changes', async () => {
  const { testApp, alice, bob, path, share, report } = await start()
  const reported = async (person: TestPerson) =>
    (await testApp.store.read.events.after(person.id, 0, 100))
      .filter(({ subject }) => path.endsWith(subject))
      .map(({ type }) => type)
  const rename = async (name: string) =>
    (await alice.call('PATCH', path, { body: { name }, headers: { 'if-match': '*' } })).status
  expect(await rename('one')).toBe(200)
  await share('read')
  await report({ state: 'failed' })
  await rename('two')
  await alice.call('DELETE', `${path}/shares?with=bob`)
  await rename('three')
  expect(await reported(bob)).toEqual(['share-changed', 'machine-renamed', 'share-changed'])
  expect(await reported(alice)).toContain('machine-status')
  await share('read')
  expect((await alice.call('DELETE', path)).status).toBe(204)
  expect((await reported(bob)).at(-1)).toBe('machine-forgotten')
  expect(await testApp.store.read.shares.of(path.split('/').at(-1) ?? '')).toEqual([])
})

test('deleting an account removes the shares of its machines', async () => {
  const { testApp, alice, bob, path, share } = await start()
  await share('read')
  await alice.call('DELETE', '/api/v2/account', { body: { password: 'correct horse battery' } })
  expect(await sharedWith(bob)).toEqual([])
  expect(await testApp.store.read.shares.of(path.split('/').at(-1) ?? '')).toEqual([])
})
