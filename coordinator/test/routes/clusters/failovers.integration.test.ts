import { signFailover } from '@muster/mesh/trust/failover.ts'
import { expect, test } from 'vitest'
import { createTestApp } from '../../test-app.ts'
import { createCloud, createCluster, deploy, sendReport, type TestCloud, workers } from '../../test-cloud.ts'
import { silentMeshes } from '../../test-meshes.ts'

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
  expect(await present()).toMatchObject({ revision: 1 })

  const right = [failover('south', 2, north)]
  await sendReport(south, { failovers: right })
  const moved = { revision: 2, machines: [head('south', 1), workers(2), { ...head('north', 0), leftIn: 2 }] }
  expect(await present()).toMatchObject(moved)
  await sendReport(north, { failovers: right })
  expect(await present()).toMatchObject(moved)
})
