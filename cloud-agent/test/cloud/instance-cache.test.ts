import { createInstanceCache } from '@muster/clouds/cloud/instance-cache.ts'
import { expect, test } from 'vitest'
import { memoryCloud } from '../../simulator/memory-cloud.ts'

test('reports a newly assigned address after the next get or list, even if no instance record changes', async () => {
  const { cloud, instances } = memoryCloud()
  const reported: (readonly string[] | undefined)[] = []
  const seen = createInstanceCache(cloud, () => reported.push(seen.instance('vm')?.addresses))
  const show = (addresses: readonly string[]) => {
    const common = { tags: undefined, state: 'running', failure: undefined, createdAt: undefined } as const
    instances.set('vm', { ...common, id: 'vm', addresses })
  }
  const { signal } = new AbortController()
  show([])
  await seen.cloud.list(signal)
  show(['10.0.0.5'])
  await seen.cloud.get('vm', signal)
  show(['10.0.0.5', '192.0.2.7'])
  await seen.cloud.list(signal)
  expect(reported).toEqual([[], ['10.0.0.5'], ['10.0.0.5', '192.0.2.7']])
})
