import { assert, expect, test } from 'vitest'
import { decideAccess, type Permission } from '../../src/access.ts'
import { createTestApp, textAt } from '../test-app.ts'
import { addCloud, createCloud, createCluster, drawAgent, enroll, onceKey } from '../test-cloud.ts'
import { silentMeshes } from '../test-meshes.ts'
import { deploy } from '../test-signing.ts'

/* The filters of the queries that decide who may read or change a row. */

const PAGE = { limit: 10 }

async function start() {
  const testApp = await createTestApp({ createMeshes: silentMeshes })
  const [alice, bob] = [await testApp.signUp('alice'), await testApp.signUp('bob')]
  return { testApp, store: testApp.store, alice, bob }
}

const accessFor = (accountId: string, permission: Permission) =>
  decideAccess({ accountId, requestedAt: 0, groups: [] }, permission)

test('a share opens only its own resource, to its own audience, with its own right', async () => {
  const { testApp, store, alice, bob } = await start()
  const [north, south] = [await createCloud(testApp, alice), await createCloud(testApp, alice, 'south')]
  const [shared, other] = [await createCluster(alice, [north]), await createCluster(alice, [north], 'other')]
  await store.write(async ({ shares }) => {
    await shares.set(shared, { audience: bob.id, right: 'read', sharedAt: 0 })
    await shares.set(other, { audience: 'acc_carol', right: 'edit', sharedAt: 0 })
  })
  const { clusters, clouds, shares } = store.read
  const findAsBob = async (id: string, permission: Permission) =>
    (await clusters.find(accessFor(bob.id, permission), id))?.id
  expect(await findAsBob(shared, 'read')).toBe(shared)
  expect(await findAsBob(shared, 'edit')).toBeUndefined()
  expect(await findAsBob(other, 'read')).toBeUndefined()
  expect(await shares.allowing([shared], ['edit'])).toEqual([])
  expect(await shares.allowing([shared, other], ['edit'])).toEqual([other])
  expect([...(await shares.strongest([shared], [bob.id, 'acc_carol'])).keys()]).toEqual([shared])
  expect((await shares.strongest([other], [bob.id])).size).toBe(0)
  for (const { id } of [north, south]) expect((await clouds.find(accessFor(alice.id, 'manage'), id))?.id).toBe(id)

  await store.write((tx) => tx.shares.removeOfAccount(bob.id))
  expect(await shares.allowing([shared, other], ['read', 'edit'])).toEqual([other])
})

test('a member who leaves one group stays in the others', async () => {
  const { store, alice, bob } = await start()
  const results = await store.write(async ({ groups }) => {
    for (const name of ['left', 'kept']) {
      await groups.insert({ id: `grp_${name}`, ownerId: alice.id, name, createdAt: 0 })
      await groups.addMember(`grp_${name}`, bob.id, 0)
    }
    return [await groups.removeMember('grp_left', bob.id), await groups.removeMember('grp_left', bob.id)]
  })
  expect([results, await store.read.groups.idsOf(bob.id)]).toEqual([[true, false], ['grp_kept']])
})

test('a cluster is not updated from a version that has been replaced', async () => {
  const { testApp, store, alice } = await start()
  const id = await createCluster(alice, [await createCloud(testApp, alice)])
  const cluster = await store.read.clusters.find(accessFor(alice.id, 'manage'), id)
  assert(cluster !== undefined)
  expect(await store.write((tx) => tx.clusters.update(cluster, cluster.version - 1))).toBe(false)
  expect(await store.write((tx) => tx.clusters.update(cluster, cluster.version))).toBe(true)
})

test("a suspended account's enrollment token admits no agent", async () => {
  const { testApp, store, alice } = await start()
  const token = textAt(await addCloud(alice, 'north'), 'token')
  await store.write((tx) => tx.accounts.setSuspended(alice.id, 1))
  expect((await enroll(testApp, token, (await drawAgent()).keys)).json['code']).toBe('account-suspended')
})

test('a cloud is found only by its own ID, token, agent or cluster, and only by those who may use it', async () => {
  const { testApp, store, alice, bob } = await start()
  const [north, south] = [await createCloud(testApp, alice), await createCloud(testApp, alice, 'south')]
  const cluster = await createCluster(alice, [north])
  for (const id of [cluster, await createCluster(alice, [south], 'other')]) await deploy(alice, id, { machines: [] })
  const { clouds } = store.read
  const [own, foreign] = [accessFor(alice.id, 'read'), accessFor(bob.id, 'read')]
  const peers = [(await clouds.byId(south.id))?.agent?.peer ?? '']
  expect(await clouds.byPeers(own, peers)).toMatchObject([{ id: south.id }])
  expect(await clouds.ofCluster(cluster)).toMatchObject([{ id: north.id }])
  expect([await clouds.byPeers(foreign, peers), await clouds.list(foreign, undefined, PAGE)]).toEqual([[], []])
  expect(await clouds.ofOwner(bob.id)).toEqual([])
  for (const found of [clouds.find(foreign, north.id), clouds.byId('unknown'), clouds.byToken('')])
    expect(await found).toBeUndefined()

  const pending = await clouds.byId(textAt(await addCloud(alice, 'east'), 'cloud.id'))
  assert(pending?.enrollment)
  const { tokenHash, expiresAt } = pending.enrollment
  expect([
    await clouds.byEnrollment(tokenHash, expiresAt - 1),
    await clouds.byEnrollment(tokenHash, expiresAt),
    await clouds.byEnrollment('other', 0),
  ]).toEqual([pending, undefined, undefined])
})

test('a context is listed only where it is shared, and is not updated from a revision that has been replaced', async () => {
  const { store, alice, bob } = await start()
  const create = async (name: string) =>
    textAt(
      await alice.call('POST', '/api/v2/contexts', { body: { name, format: 'plain', body: name }, headers: onceKey() }),
      'id',
    )
  const [shared, hidden] = [await create('shared'), await create('hidden')]
  await store.write((tx) => tx.shares.set(shared, { audience: bob.id, right: 'read', sharedAt: 0 }))
  const { contexts } = store.read
  const reading = accessFor(bob.id, 'read')
  expect(await contexts.list(reading, {}, PAGE)).toEqual([])
  for (const from of ['others', { login: 'alice' }] as const)
    expect(await contexts.list(reading, { from }, PAGE)).toMatchObject([{ id: shared }])
  expect(await contexts.find(reading, hidden)).toBeUndefined()
  for (const permission of ['edit', 'manage'] as const)
    expect(await contexts.find(accessFor(bob.id, permission), shared)).toBeUndefined()

  const context = await contexts.find(reading, shared)
  assert(context !== undefined)
  expect(await store.write((tx) => tx.contexts.update(context, context.revision - 1))).toBe(false)
  await store.write((tx) => tx.contexts.update({ ...context, description: 'new' }, context.revision))
  expect(await contexts.find(accessFor(alice.id, 'read'), hidden)).toMatchObject({ name: 'hidden', description: '' })
})

test('only the owner manages a resource, even if another user may edit it', async () => {
  const { testApp, store, alice, bob } = await start()
  const id = await createCluster(alice, [await createCloud(testApp, alice)])
  await store.write((tx) => tx.shares.set(id, { audience: bob.id, right: 'edit', sharedAt: 0 }))
  expect(decideAccess({ accountId: bob.id, requestedAt: 0, groups: [] }, 'manage').audiences).toEqual([])
  expect(await store.read.clusters.find(accessFor(bob.id, 'manage'), id)).toBeUndefined()
})

test("a user can give up her own share, but cannot end anybody else's", async () => {
  const { testApp, store, alice, bob } = await start()
  const carol = await testApp.signUp('carol')
  const id = await createCluster(alice, [await createCloud(testApp, alice)])
  for (const { id: audience } of [bob, carol])
    await store.write((tx) => tx.shares.set(id, { audience, right: 'edit', sharedAt: 0 }))
  for (const login of ['carol', 'bob']) await bob.call('DELETE', `/api/v2/clusters/${id}/shares?with=${login}`)
  expect(await store.read.shares.of(id)).toMatchObject([{ audience: carol.id }])
})

test("a token is found only until it expires, is no operator's, and survives what happens to other tokens", async () => {
  const { store, alice, bob } = await start()
  const insert = (accountId: string, id: string, expiresAt: number) =>
    store.write((tx) =>
      tx.apiTokens.insert({ id, accountId, name: id, scopes: [], createdAt: 0, lastUsedAt: null, expiresAt }, id),
    )
  await insert(alice.id, 'kept', 100)
  await insert(alice.id, 'expired', 10)
  await insert(bob.id, 'other', 100)
  const { apiTokens } = store.read
  expect([await apiTokens.find('expired', 10), await apiTokens.count(bob.id)]).toEqual([undefined, 1])
  await store.write(async (tx) => {
    await tx.apiTokens.remove(bob.id, 'kept')
    await tx.apiTokens.removeOfAccount(bob.id)
    await tx.apiTokens.deleteExpired(10)
  })
  expect(await apiTokens.find('kept', 10)).toMatchObject({ isOperator: false })
  expect(await apiTokens.count(alice.id)).toBe(1)
})

test("a session is found only until it expires, is no operator's, and is neither extended nor ended with another", async () => {
  const { store, alice } = await start()
  await store.write(async ({ sessions }) => {
    for (const id of ['kept', 'ended']) {
      const times = { createdAt: 0, lastUsedAt: 0, expiresAt: 10 }
      await sessions.insert({ id, tokenHash: id, accountId: alice.id, userAgent: '', ...times })
    }
    await sessions.touch('ended', 5, 100)
    await sessions.remove('ended')
  })
  const { sessions } = store.read
  expect([await sessions.find('kept', 9), await sessions.find('kept', 10)]).toMatchObject([
    { isOperator: false },
    undefined,
  ])
})

test('a suspended account gets no token', async () => {
  const { testApp, store, alice } = await start()
  const signIns = '/api/v2/device-authorizations'
  const { userCode, deviceCode } = (await testApp.call('POST', signIns)).json
  await alice.call('POST', `${signIns}/approve`, { body: { userCode } })
  await store.write((tx) => tx.accounts.setSuspended(alice.id, 1))
  await testApp.call('POST', `${signIns}/token`, { body: { deviceCode } })
  expect(await store.read.apiTokens.count(alice.id)).toBe(0)
})

test('registering without the setup link makes nobody an operator', async () => {
  const { store } = await start()
  expect(await store.read.operators.all()).toEqual([])
})
