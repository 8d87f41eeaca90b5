import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { connect, createServer, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { describe, expect, onTestFinished, test } from 'vitest'
import { createFollower } from '../../src/service.ts'
import { EVERY_TOPIC, openStore, type Store, type StoreLocation } from '../../src/store/store.ts'
import { createMigratedDatabase, runSql } from '../store/test-database.ts'
import { createCall, createTestApp, PASSWORD, pick, type TestApp } from '../test-app.ts'
import { createCloud, createCluster, sendReport, workers } from '../test-cloud.ts'
import { silentMeshes } from '../test-meshes.ts'
import { claimPairing, issuePairing, untilWaiting } from '../test-pairing.ts'
import { deploy } from '../test-signing.ts'

/** Resolves with the first matching topic that the store's listeners are notified of. */
function reported(store: Store, requested: (topic: string) => boolean): Promise<string> {
  return new Promise((resolve) => store.onCommit((topic) => requested(topic) && resolve(topic)))
}

/** Starts a second server on the same data, subscribed to the first one's changes. */
async function startReplica(first: TestApp): Promise<TestApp> {
  const replica = await createTestApp({ folder: first.folder, clock: first.clock })
  await startFollowing(replica.store)
  return replica
}

/** Subscribes a store to other stores' changes until the test ends; resolves once subscribed. */
async function startFollowing(store: Store): Promise<void> {
  if (store.follow === undefined) throw new Error('the store is not one of a server')
  const stop = new AbortController()
  const listens = reported(store, (topic) => topic === EVERY_TOPIC)
  const ended = store.follow(stop.signal)
  onTestFinished(async () => {
    stop.abort()
    await ended
  })
  await listens
}

/** Terminates all connections to a database on the server side. */
const CUT = `select pg_terminate_backend(pid) from pg_stat_activity
  where datname = current_database() and pid <> pg_backend_pid()`

describe('several coordinators on one database', () => {
  test('an agent polling one is notified at once of a claim at another, and the claimant of its response', async () => {
    const one = await createTestApp()
    const other = await startReplica(one)
    await startFollowing(one.store)
    const alice = await one.signUp('alice')
    const aliceAtOther = createCall(other.app, { cookie: alice.cookie, 'sec-fetch-site': 'same-origin' })
    const agent = await issuePairing(one)
    const agentWaits = agent.call('GET', `${agent.path}/messages?state=waiting&waitMs=25000`)
    await untilWaiting(one)
    const claimId = await claimPairing({ ...alice, call: aliceAtOther }, agent)
    expect(pick(await agentWaits, 'claimant.claimId')).toBe(claimId)
    const claimantWaits = aliceAtOther('GET', `${agent.path}/messages?claim=${claimId}&state=claimed&waitMs=25000`)
    await agent.call('POST', `${agent.path}/messages`, { body: { claimId, body: 'eA' } })
    expect(pick(await claimantWaits, 'messages.0.body')).toBe('eA')
  })

  test('a cloud agent polling one is notified at once of a deployment at another', async () => {
    const one = await createTestApp({ createMeshes: silentMeshes })
    const other = await createTestApp({ folder: one.folder, clock: one.clock, createMeshes: silentMeshes })
    await startFollowing(one.store)
    const alice = await one.signUp('alice')
    const cloud = await createCloud(one, alice)
    const cluster = await createCluster(alice, [cloud])
    const waiting = sendReport(cloud, { waitMs: 50_000 })
    await untilWaiting(one)
    const aliceAtOther = createCall(other.app, { cookie: alice.cookie, 'sec-fetch-site': 'same-origin' })
    expect((await deploy({ ...alice, call: aliceAtOther }, cluster, { machines: [workers(1)] })).status).toBe(200)
    expect(pick(await waiting, 'deployments.0.cluster')).toBe(cluster)
  })

  test('an idempotent request that reaches two of them concurrently runs once', async () => {
    const one = await createTestApp()
    const other = await createTestApp({ folder: one.folder, clock: one.clock })
    const alice = await one.signUp('alice')
    const aliceAtOther = createCall(other.app, { cookie: alice.cookie, 'sec-fetch-site': 'same-origin' })
    const input = { headers: { 'idempotency-key': 'once' }, body: { name: 'web', format: 'plain', body: '[cernvm]\n' } }
    const made = await Promise.all([alice.call, aliceAtOther].map((call) => call('POST', '/api/v2/contexts', input)))
    expect(made.map(({ status }) => status)).toEqual([201, 201])
    expect(pick(made[0] ?? fail(), 'id')).toBe(pick(made[1] ?? fail(), 'id'))
  })
})

/** Name of a server's socket in the folder that clients are given. */
const SOCKET = '.s.PGSQL.5432'

/** A proxy to the database server that can be cut and restored to simulate an outage. */
async function createWay(location: StoreLocation) {
  if (location.kind !== 'postgres') throw new Error('the store is not one of a server')
  const url = new URL(location.url.replace('@/', '@socket/'))
  const target = join(url.searchParams.get('host') ?? '', SOCKET)
  const folder = await mkdtemp(join(tmpdir(), 'muster-way-'))
  const open = new Set<Socket>()
  const way = createServer((near) => {
    const far = connect(target)
    for (const [one, other] of [
      [near, far],
      [far, near],
    ] as const) {
      open.add(one.on('error', () => undefined).on('close', () => other.destroy()))
      one.pipe(other)
    }
  })
  const give = async () => {
    way.listen(join(folder, SOCKET))
    await once(way, 'listening')
  }
  const take = async () => {
    const closed = once(way, 'close')
    way.close()
    for (const socket of open) socket.destroy()
    open.clear()
    await closed
  }
  await give()
  onTestFinished(async () => {
    if (way.listening) await take()
    await rm(folder, { recursive: true, force: true })
  })
  const own = `postgres://postgres@${url.pathname}?host=${encodeURIComponent(folder)}`
  return { location: { kind: 'postgres', url: own } as const, give, take }
}

describe('a coordinator whose database server goes down', () => {
  test('responds as unavailable during the outage and recovers afterwards', async () => {
    const { location, remove } = await createMigratedDatabase('')
    onTestFinished(remove)
    const way = await createWay(location)
    const { call, signUp } = await createTestApp({ location: way.location })
    await signUp('alice')
    await way.take()
    const signIn = () => call('POST', '/api/v2/sessions', { body: { login: 'alice', password: PASSWORD } })
    // Both on broken connections and when new ones cannot be opened.
    expect(await signIn()).toMatchObject({ status: 503, json: { code: 'unavailable' } })
    expect((await call('GET', '/readyz')).status).toBe(503)
    expect(await signIn()).toMatchObject({ status: 503, json: { code: 'unavailable' } })
    expect((await call('GET', '/livez')).status).toBe(200)
    await way.give()
    expect((await call('GET', '/readyz')).status).toBe(200)
    expect((await signIn()).status).toBe(201)
  })

  test('rolls back an interrupted transaction and recovers by itself when the server is back', async () => {
    const { location, remove } = await createMigratedDatabase('')
    onTestFinished(remove)
    const store = await openStore(location)
    onTestFinished(() => store.close())
    const inTransaction = Promise.withResolvers<void>()
    const isCut = Promise.withResolvers<void>()
    const writing = store.write(async (tx) => {
      await tx.settings.getOrCreate('a', '1')
      inTransaction.resolve()
      await isCut.promise
      return tx.settings.getOrCreate('b', '1')
    })
    await inTransaction.promise
    await runSql(location, CUT)
    isCut.resolve()
    await expect(writing).rejects.toThrow()
    expect(await store.read.settings.get('a')).toBeUndefined()
    expect(await store.write((tx) => tx.settings.getOrCreate('a', '2'))).toBe('2')
  })

  test('resubscribes to changes and treats everything it may have missed as changed', async () => {
    const test = await createTestApp()
    const { store, clock } = test
    if (store.follow === undefined) throw new Error('the store is not one of a server')
    const stop = new AbortController()
    const first = reported(store, (topic) => topic === EVERY_TOPIC)
    const deps = { clock, random: createSeededRandom(1), log: silentLog }
    const ended = createFollower(store.follow, deps).run({ signal: stop.signal, ready: () => undefined })
    await first
    const again = reported(store, (topic) => topic === EVERY_TOPIC)
    await runSql(test.location, CUT)
    await untilWaiting(test)
    await clock.advance(5000)
    expect(await again).toBe(EVERY_TOPIC)
    stop.abort()
    await ended
  })

  test('names the unreachable server at startup, without the password', async () => {
    const url = 'postgres://muster:very-secret@127.0.0.1:1/muster'
    const failing = openStore({ kind: 'postgres', url })
    await expect(failing).rejects.toMatchObject({ code: 'unusable', message: expect.stringContaining('ECONNREFUSED') })
    await expect(failing).rejects.toMatchObject({ message: expect.not.stringContaining('very-secret') })
    await expect(openStore({ kind: 'postgres', url: 'postgres://[' })).rejects.toMatchObject({ code: 'unusable' })
  })
})

function fail(): never {
  throw new Error('no answer')
}

test('a full disk on the database server gives the same error as a full local disk', async () => {
  const testApp = await createTestApp()
  const alice = await testApp.signUp('alice')
  await runSql(
    testApp.location,
    `create function fail() returns trigger language plpgsql as
      $$ begin raise exception 'could not extend file' using errcode = 'disk_full'; end $$`,
  )
  await runSql(testApp.location, 'create trigger full_disk before insert on contexts execute function fail()')
  const body = { name: 'web', format: 'plain', body: 'x' }
  const made = await alice.call('POST', '/api/v2/contexts', { body, headers: { 'idempotency-key': 'a' } })
  expect([made.status, made.json['code']]).toEqual([507, 'storage-full'])
  const session = await alice.call('POST', '/api/v2/sessions', { body: { login: 'alice', password: PASSWORD } })
  expect(session.status).toBe(201)
})
