import { signFailover } from '@muster/protocol/orders/signed-failover.ts'
import { failoverKeyOf } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import { expect, test } from 'vitest'
import { createTestApp } from '../../test-app.ts'
import { createCloud, createCluster, sendReport, type TestCloud, workers } from '../../test-cloud.ts'
import { silentMeshes } from '../../test-meshes.ts'
import { deploy, latestReceipt } from '../../test-signing.ts'

const head = (cloud: string, count: number) => ({ ...workers(count, cloud), service: 'head' })

test('a head that agents have failed over to another cloud stays there in the next revision, whoever reports it', async () => {
  const testApp = await createTestApp({ createMeshes: silentMeshes })
  const alice = await testApp.signUp('alice')
  const [north, south] = [await createCloud(testApp, alice, 'north'), await createCloud(testApp, alice, 'south')]
  const cluster = await createCluster(alice, [north, south])
  await deploy(alice, cluster, { machines: [head('north', 1), head('south', 0), workers(2)] })
  const present = async () => (await alice.call('GET', `/api/v2/clusters/${cluster}/deployment`)).json
  const failover = (to: string, generation: number, { identity }: TestCloud) => ({
    cluster,
    failover: signFailover(cluster, { service: 'head', cloud: to, generation }, identity),
  })

  // Ignored: a cloud that does not have the head, a failover for another cluster, and an altered one.
  const foreign = signFailover('clu_other', { service: 'head', cloud: 'south', generation: 2 }, north.identity)
  const altered = { ...failover('north', 2, north).failover, cloud: 'south' }
  const wrong = [failover('south', 2, south), ...[foreign, altered].map((one) => ({ cluster, failover: one }))]
  await sendReport(south, { failovers: wrong })
  expect(await present()).toMatchObject({ machines: [head('north', 1), head('south', 0), workers(2)] })

  const right = [failover('south', 2, north)]
  await sendReport(south, { failovers: right })
  const moved = { revision: 1, machines: [head('north', 0), head('south', 1), workers(2)] }
  expect(await present()).toMatchObject(moved)
  await sendReport(north, { failovers: right })
  expect(await present()).toMatchObject(moved)

  // It is relayed to an agent that lacks it. So is the one by the wrong cloud, which has no effect there either.
  const receipt = await latestReceipt(alice, cluster)
  const stored = [failover('south', 2, south), ...right]
  expect((await sendReport(north, { received: [receipt] })).json['failovers']).toEqual(stored)
  const failovers = stored.map((one) => failoverKeyOf(one.failover))
  expect((await sendReport(north, { received: [{ ...receipt, failovers }] })).json['failovers']).toBeUndefined()

  const next = await deploy(alice, cluster)
  expect(next.json['machines']).toEqual([head('south', 1), workers(2), { ...head('north', 0), leftIn: 2 }])
  await sendReport(north, { failovers: right })
  expect((await alice.call('GET', `/api/v2/clusters/${cluster}/signed`)).json['failovers']).toBeUndefined()
})
