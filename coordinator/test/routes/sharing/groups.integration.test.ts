import { DAY_MS } from '@muster/protocol/time/units.ts'
import { expect, test } from 'vitest'
import { decideAccess } from '../../../src/access.ts'
import { readPerson } from '../../../src/sharing/person.ts'
import { createTestApp, listAt, type TestAppOptions, type TestPerson, textAt } from '../../test-app.ts'
import { exchange, pairMachine, statusBody } from '../../test-pairing.ts'

const GROUPS = '/api/v2/groups'
const CONTEXTS = '/api/v2/contexts'

function make(person: TestPerson, path: string, body: object) {
  return person.call('POST', path, { body, headers: { 'idempotency-key': JSON.stringify(body) } })
}

/** Alice has the group `pool`, and shares a context with it. */
async function start(options: TestAppOptions = {}) {
  const testApp = await createTestApp(options)
  const [alice, bob, carol] = [
    await testApp.signUp('alice'),
    await testApp.signUp('bob'),
    await testApp.signUp('carol'),
  ]
  const path = `${GROUPS}/${textAt(await make(alice, GROUPS, { name: 'pool' }), 'id')}`
  const context = textAt(await make(alice, CONTEXTS, { name: 'web', format: 'plain', body: 'text' }), 'id')
  const shares = `${CONTEXTS}/${context}/shares`
  const shared = await alice.call('PUT', shares, { body: { with: 'alice/pool', right: 'use' } })
  expect(shared.status).toBe(204)
  const invite = async (body: object = {}) => textAt(await alice.call('POST', `${path}/invitations`, { body }), 'token')
  const join = (person: TestPerson, token: string) =>
    person.call('POST', '/api/v2/group-invitations/accept', { body: { token } })
  return { testApp, alice, bob, carol, path, shares, context, invite, join }
}

const seenBy = async (person: TestPerson) =>
  listAt(await person.call('GET', `${CONTEXTS}?isShared=true`), 'items').map(({ owner, right, through }) => [
    owner,
    right,
    through,
  ])
const membersOf = async (person: TestPerson, path: string) =>
  listAt(await person.call('GET', `${path}/members`), 'items').map(({ login }) => login)

test('access through a group follows the membership, from the next request on', async () => {
  const { alice, bob, carol, path, invite, join } = await start()
  expect(
    (await alice.call('POST', GROUPS, { body: { name: 'pool' }, headers: { 'idempotency-key': 'k' } })).status,
  ).toBe(409)
  expect(await seenBy(bob)).toEqual([])
  const token = await invite({ uses: 2 })
  expect((await bob.call('POST', '/api/v2/group-invitations/preview', { body: { token } })).json).toMatchObject({
    owner: 'alice',
    name: 'pool',
    memberCount: 1,
  })
  for (const person of [bob, carol]) expect((await join(person, token)).status).toBe(200)
  expect(await seenBy(bob)).toEqual([['alice', 'use', 'alice/pool']])
  expect(await membersOf(bob, path)).toEqual(['alice', 'bob', 'carol'])
  expect((await bob.call('DELETE', `${path}/members/carol`)).status).toBe(403)
  expect((await bob.call('DELETE', `${path}/members/bob`)).status).toBe(204)
  expect((await alice.call('DELETE', `${path}/members/carol`)).status).toBe(204)
  expect([await seenBy(bob), await seenBy(carol)]).toEqual([[], []])
  expect(await membersOf(alice, path)).toEqual(['alice'])
  expect((await alice.call('DELETE', `${path}/members/alice`)).json['code']).toBe('invalid-request')
})

test('the hint to correct fields appears only when a field is named', async () => {
  const { alice, path } = await start()
  const senseless = await alice.call('DELETE', `${path}/members/alice`)
  expect(senseless.json).toMatchObject({ code: 'invalid-request', detail: expect.stringContaining('cannot leave') })
  expect(senseless.json).not.toHaveProperty('hint')
  expect((await make(alice, GROUPS, { name: '' })).json).toMatchObject({
    code: 'invalid-request',
    errors: [{ pointer: expect.stringContaining('name') }],
    hint: 'Fix the listed fields.',
  })
})

test('an invitation link admits the stated number of users until it expires or is revoked', async () => {
  const { testApp, alice, bob, carol, path, invite, join } = await start()
  const once = await invite()
  expect((await join(alice, once)).status).toBe(200)
  expect((await join(bob, once)).status).toBe(200)
  expect((await join(bob, once)).json['code']).toBe('invitation-unknown')
  expect((await join(carol, once)).json['code']).toBe('invitation-unknown')
  const short = await invite({ expiresInDays: 1 })
  await testApp.clock.advance(DAY_MS)
  // Sessions have expired by now, but tokens have not, so the invitation is read directly.
  const { invitations } = testApp.store.read
  expect(await invitations.of(path.split('/').at(-1) ?? '', testApp.clock.now())).toEqual([])
  expect(short).not.toBe(once)
})

test('revoked invitations, invalid ones and those of a deleted group get the same response', async () => {
  const { alice, bob, path, invite, join } = await start()
  const [first, second] = [await invite(), await invite()]
  const [, older] = listAt(await alice.call('GET', `${path}/invitations`), 'items')
  expect((await alice.call('DELETE', `${path}/invitations/${older?.['id']}`)).status).toBe(204)
  const refused = [await join(bob, first), await join(bob, `msi_${'a'.repeat(43)}`)]
  expect((await alice.call('DELETE', path)).status).toBe(204)
  refused.push(await join(bob, second))
  expect(refused.map(({ json }) => json['code'])).toEqual(Array(3).fill('invitation-unknown'))
})

test('only its members can refer to a group', async () => {
  const { alice, bob, context, shares, invite, join } = await start()
  const own = textAt(await make(bob, CONTEXTS, { name: 'mine', format: 'plain', body: 'text' }), 'id')
  const share = async (right: string) => {
    const response = await bob.call('PUT', `${CONTEXTS}/${own}/shares`, { body: { with: 'alice/pool', right } })
    return response.json['code'] ?? response.status
  }
  expect(await share('read')).toBe('unknown-person')
  await join(bob, await invite())
  expect(await share('read')).toBe(204)
  expect(await seenBy(alice)).toEqual([['bob', 'read', 'alice/pool']])
  // The stronger of two rights applies.
  await alice.call('PUT', shares, { body: { with: 'bob', right: 'edit' } })
  expect(await seenBy(bob)).toEqual([['alice', 'edit', undefined]])
  expect((await bob.call('GET', `${CONTEXTS}/${context}`)).status).toBe(200)
})

test("deleting a group removes its shares, as does deleting its owner's account", async () => {
  const { testApp, alice, bob, path, shares, invite, join } = await start()
  await join(bob, await invite())
  await alice.call('DELETE', path)
  expect(listAt(await alice.call('GET', shares), 'items')).toEqual([])
  expect(await seenBy(bob)).toEqual([])
  const reported = await testApp.store.read.events.after(bob.id, 0, 100)
  expect(reported.filter(({ type }) => type === 'group-changed').map(({ data }) => data['change'])).toEqual([
    'joined',
    'removed',
  ])
})

test('groups, members and links are bounded', async () => {
  const limits = { groupsPerAccount: 2, membersPerGroup: 2, invitationsPerGroup: 2 }
  const { alice, bob, carol, path, invite, join } = await start({ limits })
  const codes = []
  for (const name of ['two', 'three']) codes.push((await make(alice, GROUPS, { name })).json['code'])
  expect(codes).toEqual([undefined, 'too-many'])
  const token = await invite({ uses: 5 })
  expect([(await join(bob, token)).status, (await join(carol, token)).json['code']]).toEqual([200, 'too-many'])
  await invite()
  expect((await alice.call('POST', `${path}/invitations`, { body: {} })).json['code']).toBe('too-many')
})

test('a group of an identity provider counts for seven days after the sign-in that proved it', async () => {
  const { testApp, alice, bob, shares } = await start()
  const prove = (person: TestPerson, ...names: string[]) =>
    testApp.store.write((tx) => tx.providerGroups.replace(person.id, 'cern', names, testApp.clock.now()))
  const share = () => alice.call('PUT', shares, { body: { with: 'cern:atlas users', right: 'read' } })
  expect((await share()).json['code']).toBe('unknown-person')
  await prove(alice, 'atlas users')
  expect((await share()).status).toBe(204)
  expect(listAt(await alice.call('GET', shares), 'items').map(({ with: name }) => name)).toContain('cern:atlas users')
  expect(await seenBy(bob)).toEqual([])
  await prove(bob, 'cms', 'atlas users')
  expect((await bob.call('GET', GROUPS)).json['proven']).toEqual(['cern:atlas users', 'cern:cms'])
  expect(await seenBy(bob)).toEqual([['alice', 'read', 'cern:atlas users']])
  const { accountId, requestedAt } = { accountId: bob.id, requestedAt: testApp.clock.now() }
  const person = (at: number) => readPerson(testApp.store.read, { accountId, requestedAt: at })
  expect(decideAccess(await person(requestedAt + 7 * DAY_MS), 'read').audiences).toContain('cern:atlas users')
  expect(decideAccess(await person(requestedAt + 7 * DAY_MS + 1), 'read').audiences).toEqual([bob.id])
  await prove(bob, 'cms')
  expect(await seenBy(bob)).toEqual([])
})

test("only the author sees how many machines of others run a context, and a share cannot expose the market's users", async () => {
  const { testApp, alice, bob, carol, context, shares, invite, join } = await start()
  const countFor = async (person: TestPerson) =>
    (await person.call('GET', `${CONTEXTS}/${context}`)).json['othersMachineCount']
  await join(bob, await invite())
  await alice.call('PUT', shares, { body: { with: 'carol', right: 'use' } })
  for (const [index, person] of [alice, bob, bob, carol].entries()) {
    const machine = await pairMachine(testApp, person, { publicKey: 'ABCD'.charAt(index).repeat(43) })
    await exchange(machine, { status: statusBody({ context: { id: context, name: 'web', version: 1 } }) })
  }
  expect([await countFor(alice), await countFor(bob)]).toEqual([3, undefined])
  const listing = { version: 1, summary: 'A web server', description: '', tags: [], license: 'MIT' }
  await alice.call('PUT', `${CONTEXTS}/${context}/publication`, { body: listing })
  expect(await countFor(alice)).toBe(2)
})
