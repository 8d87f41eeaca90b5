import { verifyDeployment } from '@muster/mesh/trust/deployment.ts'
import { createIdentity } from '@muster/mesh/trust/identity.ts'
import { signKeyring } from '@muster/protocol/orders/keyring.ts'
import { generateParty, openParty } from '@muster/protocol/orders/party.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { expect, test } from 'vitest'
import { createTestApp } from '../../test-app.ts'
import { createCloud, createCluster, deploy, ordersOf, sendReport, workers } from '../../test-cloud.ts'
import { SEED, silentMeshes } from '../../test-meshes.ts'

const BUNDLE = 'c2VhbGVk'

test("a deployment is re-signed with its owner's first clients, so that agents accept their orders", async () => {
  const testApp = await createTestApp({ createMeshes: silentMeshes })
  const alice = await testApp.signUp('alice')
  const north = await createCloud(testApp, alice, 'north')
  const cluster = await createCluster(alice, [north])
  await deploy(alice, cluster, { machines: [workers(2)], bundle: BUNDLE })
  const { keys, signer } = await openParty(await generateParty(createSeededRandom(1)))
  const clients = [{ ...keys, name: 'laptop', addedAt: '2026-01-01T00:00:00Z' }]
  const publish = async (version: number) => {
    const statement = signKeyring({ accountId: alice.id, version, clients }, signer)
    expect((await alice.call('PUT', '/api/v2/keyring', { body: { version, statement } })).status).toBe(204)
    return statement
  }
  const first = await publish(1)
  const order = ordersOf(await sendReport(north, { received: [{ cluster, revision: 1 }] })).get(cluster)
  expect(order).toMatchObject({ revision: 2, bundle: BUNDLE })
  const trust = { cluster, coordinator: createIdentity(SEED).peer }
  const signed = await verifyDeployment(String(order?.['order']), trust)
  expect(signed).toMatchObject({ machines: [workers(2)], keyring: first })
  await publish(2)
  expect((await alice.call('GET', `/api/v2/clusters/${cluster}/deployment`)).json['revision']).toBe(2)
})
