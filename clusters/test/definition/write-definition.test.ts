import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { expect, test } from 'vitest'
import { decodeClusterFile } from '../../src/definition/parse-definition.ts'
import { writeClusterFile } from '../../src/definition/write-definition.ts'

const DEFINITION: ClusterDefinition = {
  description: 'yes: it is "quoted"',
  services: [
    {
      name: 'scheduler',
      kind: 'singleton',
      provides: [{ name: 'http', port: 8080, probe: { type: 'http', path: '/health' } }],
    },
    { name: 'cache', kind: 'per-cloud', count: 2 },
    { name: 'worker', kind: 'scalable', min: 1, max: 20, dependsOn: ['scheduler', 'cache'] },
  ],
  clouds: [{ name: 'home', weight: 2 }, { name: 'no' }],
}

test('a definition survives a round trip through a file', () => {
  const { cluster, diagnostics } = decodeClusterFile(writeClusterFile('analysis', DEFINITION))
  expect(diagnostics).toEqual([])
  expect(cluster).toEqual({ name: 'analysis', ...DEFINITION })
})

test('the file of a deployed cluster omits its agents', () => {
  const agents = [{ peer: '12D3KooWAwGGhbEud18fiMbb2fmehejoTXoirFtp9iixcfaZa4Zq', addresses: [] }]
  const deployed = { ...DEFINITION, clouds: DEFINITION.clouds.map((cloud) => ({ ...cloud, agents })) }
  expect(writeClusterFile('analysis', deployed)).toBe(writeClusterFile('analysis', DEFINITION))
})
