import { expect, test } from 'vitest'
import { runSql } from '../store/test-database.ts'
import { createTestApp } from '../test-app.ts'
import { createCloud, createCluster, workers } from '../test-cloud.ts'
import { silentMeshes } from '../test-meshes.ts'
import { deploy } from '../test-signing.ts'

test('an expired cluster is ended, however many others have expired', async () => {
  const testApp = await createTestApp({ createMeshes: silentMeshes })
  const alice = await testApp.signUp('alice')
  const north = await createCloud(testApp, alice, 'north')
  const cluster = await createCluster(alice, [north], 'short', { endsAt: '2026-11-22T13:00:00Z' })
  await deploy(alice, cluster, { machines: [workers(1)] })
  const same = [
    ...['owner_id', 'revision', 'state', 'definition_version', 'changed_at', 'ends_at', 'desired'],
    ...['digest', 'signed', 'definition', 'document', 'bundle', 'size_bytes'],
  ].join(', ')
  await runSql(
    testApp.location,
    `insert into deployments (cluster_id, ${same})
      with recursive others(n) as (select 1 union all select n + 1 from others where n < 250)
      select 'clu_0' || n, ${same} from deployments, others`,
  )
  await testApp.clock.advance(60 * 60_000)
  await testApp.app.sweep()
  expect((await testApp.store.read.deployments.find(cluster))?.state).toBe('ending')
})
