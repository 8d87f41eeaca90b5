import { isFailoverSigned, signFailover } from '@muster/protocol/orders/signed-failover.ts'
import { expect, test } from 'vitest'
import { agentA, agentB, CLUSTER } from './cluster.ts'

test('a failover is valid only as signed, and only for its cluster', () => {
  const signed = signFailover(CLUSTER, { service: 'head', cloud: 'b', generation: 7 }, agentA)
  expect(isFailoverSigned(CLUSTER, signed)).toBe(true)
  expect(isFailoverSigned('clu_other', signed)).toBe(false)
  const changes = [{ service: 'heads' }, { cloud: 'c' }, { generation: 8 }, { by: agentB.peer }, { signature: 'x' }]
  for (const change of changes) expect(isFailoverSigned(CLUSTER, { ...signed, ...change })).toBe(false)
})
