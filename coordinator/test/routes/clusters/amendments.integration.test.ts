import { verifyDeployment } from '@muster/mesh/trust/deployment.ts'
import { createIdentity } from '@muster/mesh/trust/identity.ts'
import { encodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { signKeyring } from '@muster/protocol/orders/keyring.ts'
import { generateParty, openParty, type Party } from '@muster/protocol/orders/party.ts'
import { signStatement } from '@muster/protocol/orders/statement.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { expect, test } from 'vitest'
import { createTestApp, listAt } from '../../test-app.ts'
import { createCloud, createCluster, deploy, ordersOf, sendReport, workers } from '../../test-cloud.ts'
import { SEED, silentMeshes } from '../../test-meshes.ts'

const newParty = async (seed: number): Promise<Party> => openParty(await generateParty(createSeededRandom(seed)))
const machines = (north: number, south: number) => [
  { service: 'worker', cloud: 'north', count: north },
  { service: 'worker', cloud: 'south', count: south },
]

/** A cluster in two clouds, whose owner has a laptop that may give orders. */
async function start() {
  const testApp = await createTestApp({ createMeshes: silentMeshes })
  const alice = await testApp.signUp('alice')
  const [laptop, phone] = [await newParty(1), await newParty(2)]
  const publish = async (version: number, clients: readonly Party[]) => {
    const list = clients.map(({ keys }) => ({ ...keys, name: 'a client', addedAt: '2026-01-01T00:00:00Z' }))
    const statement = signKeyring({ accountId: alice.id, version, clients: list }, laptop.signer)
    expect((await alice.call('PUT', '/api/v2/keyring', { body: { version, statement } })).status).toBe(204)
    return statement
  }
  const keyring = await publish(1, [laptop])
  const [north, south] = [await createCloud(testApp, alice, 'north'), await createCloud(testApp, alice, 'south')]
  const cluster = await createCluster(alice, [north, south])
  await deploy(alice, cluster, { machines: [workers(2), workers(1, 'south')] })
  /** A signed amendment, as an agent submits it. */
  const amendment = (number: number, change: object, { revision = 1, by = laptop } = {}) =>
    encodeBase64url(signStatement('amendment', { cluster, revision, number, change }, by.signer))
  const counts = (requested: ReturnType<typeof machines>) => ({ type: 'machines', machines: requested, drained: [] })
  const present = async () => (await alice.call('GET', `/api/v2/clusters/${cluster}/deployment`)).json
  const log = async () => {
    const response = await alice.call('GET', `/api/v2/clusters/${cluster}/log`)
    return listAt(response, 'items').map(({ text }) => String(text))
  }
  return {
    ...{ testApp, alice, laptop, phone, publish, keyring, north, south, cluster, amendment, counts, present, log },
  }
}

test('an order given to an agent becomes the next revision for all, however many agents submit it', async () => {
  const { north, south, cluster, amendment, counts, present, log, keyring } = await start()
  const holding = [{ cluster, revision: 1 }]
  const signed = amendment(5, counts(machines(4, 0)))
  const response = await sendReport(north, { amendments: [signed], received: holding })
  const order = ordersOf(response).get(cluster)
  const trust = { cluster, coordinator: createIdentity(SEED).peer }
  expect(await verifyDeployment(String(order?.['order']), trust)).toMatchObject({
    revision: 2,
    machines: [workers(4), workers(0, 'south')],
    keyring,
  })
  await sendReport(south, { amendments: [signed], received: holding })
  expect(await present()).toMatchObject({ revision: 2, machines: [workers(4), workers(0, 'south')] })
  // The owner gave another order before the agent received the new revision.
  await sendReport(south, { amendments: [amendment(6, counts(machines(1, 3)))], received: holding })
  expect(await present()).toMatchObject({ revision: 3, machines: [workers(1), workers(3, 'south')] })
  await sendReport(north, { amendments: [signed], received: holding })
  expect([(await present())['revision'], await log()]).toEqual([3, []])
})

test('a pause ordered through an agent also applies at the coordinator, until another order ends it', async () => {
  const { north, cluster, amendment, counts, present } = await start()
  const holding = [{ cluster, revision: 1 }]
  const pause = (isPaused?: boolean) => ({ ...counts(machines(2, 1)), ...(isPaused === undefined ? {} : { isPaused }) })
  await sendReport(north, { amendments: [amendment(5, pause(true))], received: holding })
  expect(await present()).toMatchObject({ revision: 2, isPaused: true })
  await sendReport(north, { amendments: [amendment(6, pause())], received: holding })
  expect(await present()).toMatchObject({ revision: 3, isPaused: true })
  await sendReport(north, { amendments: [amendment(7, pause(false))], received: holding })
  expect((await present())['isPaused']).toBeUndefined()
})

test('an order is discarded, and logged once, if the cluster was also changed through the coordinator', async () => {
  const { alice, north, south, cluster, amendment, counts, present, log } = await start()
  await deploy(alice, cluster, { after: 1, machines: [workers(7)] })
  for (const cloud of [north, south]) await sendReport(cloud, { amendments: [amendment(5, counts(machines(4, 0)))] })
  expect(await present()).toMatchObject({ revision: 2, machines: [workers(7)] })
  expect(await log()).toEqual([
    'A change made with --via was discarded: the cluster was also changed through the coordinator',
  ])
})

test('agents are instructed to discard an order from an unauthorized signer', async () => {
  const { north, amendment, counts, present, log, phone, publish, cluster } = await start()
  await sendReport(north, { amendments: [amendment(5, counts(machines(9, 0)), { by: phone }), 'bm9ib2R5'] })
  expect(await present()).toMatchObject({ revision: 2, machines: [workers(2), workers(1, 'south')] })
  expect(await log()).toEqual([expect.stringContaining('has been removed')])
  await publish(2, [phone])
  await sendReport(north, { amendments: [amendment(6, { type: 'end' }, { revision: 2 })] })
  expect(await present()).toMatchObject({ revision: 3, state: 'running' })
  const foreign = await createTestApp({ createMeshes: silentMeshes })
  const bob = await foreign.signUp('bob')
  const elsewhere = await createCloud(foreign, bob, 'north')
  expect((await sendReport(elsewhere, { amendments: [amendment(7, { type: 'end' }, { revision: 3 })] })).status).toBe(
    200,
  )
  expect((await present())['state'], cluster).toBe('running')
})

test('a cluster that was ended through an agent ends in all clouds', async () => {
  const { north, south, cluster, amendment, present } = await start()
  await sendReport(north, { amendments: [amendment(5, { type: 'end' })] })
  expect(await present()).toMatchObject({ revision: 2, state: 'ending' })
  const gone = { clusters: [{ cluster, revision: 2, machines: [] }], received: [{ cluster, revision: 2 }] }
  for (const cloud of [north, south]) await sendReport(cloud, gone)
  expect(await present()).toMatchObject({ state: 'ended' })
})

test('agents receive added and removed browsers if they report a version and serve a cluster of that owner', async () => {
  const { testApp, alice, north, publish, laptop, phone } = await start()
  const known = { keyrings: [{ account: alice.id, version: 1 }] }
  expect((await sendReport(north)).json['keyrings']).toBeUndefined()
  expect((await sendReport(north, known)).json['keyrings']).toBeUndefined()
  const second = await publish(2, [laptop, phone])
  expect((await sendReport(north, known)).json['keyrings']).toEqual([second])
  // An agent without a cluster of that owner does not receive them.
  const elsewhere = await createCloud(testApp, await testApp.signUp('bob'), 'north')
  expect((await sendReport(elsewhere, known)).json['keyrings']).toBeUndefined()
})

test.each([
  ['has heard of', [5, 6]],
  ['has missed', [6]],
])(
  'a head replaced through an agent moves once, when the coordinator %s that order and gets the next',
  async (_, numbers) => {
    const { alice, north, cluster, amendment, present } = await start()
    const head = (count: number, cloud: string) => ({ ...workers(count, cloud), service: 'head' })
    await deploy(alice, cluster, { after: 1, machines: [head(1, 'north'), head(0, 'south')] })
    const order = (number: number) => {
      const replaced =
        number === 5 ? { replaced: { service: 'head' } } : { replacedBefore: [{ service: 'head', number: 5 }] }
      const requested = [{ service: 'head', cloud: number === 5 ? 'north' : 'south', count: 1 }]
      return amendment(number, { type: 'machines', machines: requested, drained: [], ...replaced }, { revision: 2 })
    }
    for (const number of numbers)
      await sendReport(north, { amendments: [order(number)], received: [{ cluster, revision: 2 }] })
    expect(await present()).toMatchObject({
      revision: 2 + numbers.length,
      machines: expect.arrayContaining([{ ...head(0, 'north'), leftIn: 3, isLost: true }, head(1, 'south')]),
    })
  },
)
