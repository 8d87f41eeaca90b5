import type { Instance } from '@muster/clouds/cloud/cloud.ts'
import { clusterTag, instanceName } from '@muster/clouds/cloud/instance-name.ts'
import type { Volume } from '@muster/clouds/cloud/volumes.ts'
import { inventoryOf } from '@muster/gateway/inventory.ts'
import type { Deployment } from '@muster/protocol/wire/clusters/deployments.ts'
import { expect, test } from 'vitest'
import {
  type Candidate,
  findClusterTags,
  findStayingGateways,
  findUnknownMachines,
  isDrained,
  type Remainder,
  requireClusterInTags,
  selectClusters,
} from '../../src/up/down-scope.ts'

const LAB = { name: 'lab', clouds: ['a', 'b'], isFromUp: true }
const POOL = { name: 'pool', clouds: ['c'], isFromUp: true }
const BY_HAND = { name: 'production', clouds: ['site'], isFromUp: false }

/** A gateway with one machine and one attached volume for each running cluster. That of cloud `a` has the coordinator. */
function gateway(cloud: string, running: readonly string[], kept: readonly string[] = []): Candidate {
  const slot = { service: 'head', cloud, slot: 0, generation: 0 }
  const machines = running.map((name) => ({ id: name, tags: { name: instanceName(name, slot) } }) as Instance)
  const volumes = [...running, ...kept].map(
    (name): Volume => ({
      id: name,
      tags: { name, agent: 'gw0123456789', label: `acc_${'0'.repeat(26)}/${name}.home` },
      state: 'ready',
      sizeGiB: 1,
      zone: undefined,
      isShareable: false,
      createdAt: 0,
      attachments: running.includes(name)
        ? [{ instance: name, state: 'attached', access: { type: 'folder', path: '/mnt' } }]
        : [],
    }),
  )
  return { cloud, hasCoordinator: cloud === 'a', inventory: { ...inventoryOf([], 'gw0123456789'), machines, volumes } }
}

test('a cluster that was deployed by hand is deleted only by its name', () => {
  expect(selectClusters([BY_HAND], {})).toEqual([])
  expect(selectClusters([LAB, BY_HAND], {})).toEqual([LAB])
  expect(selectClusters([LAB, POOL, BY_HAND], { all: true })).toEqual([LAB, POOL])
  expect(selectClusters([LAB, BY_HAND], { name: 'production' })).toEqual([BY_HAND])
})

test.each([
  [{}, 'several clusters: lab, pool'],
  [{ name: 'lap' }, 'no cluster named "lap"'],
  [{ name: 'lab', all: true }, 'not both'],
  [{ cloud: 'b' }, 'not only on b'],
  [{ cloud: 'b', all: true }, 'not only on b'],
])('%j is refused', (selection, message) => {
  expect(() => selectClusters([LAB, POOL], selection)).toThrow(message)
})

test('--cloud selects only the clusters in that cloud', () => {
  expect(selectClusters([LAB, POOL], { cloud: 'c' })).toEqual([POOL])
  expect(selectClusters([LAB, POOL], { cloud: 'unused' })).toEqual([])
})

test('without any state, a name must be that of the running cluster', () => {
  const gateways = [gateway('a', ['lab'], ['old'])]
  expect(() => requireClusterInTags('lab', gateways)).not.toThrow()
  for (const name of ['la', 'old']) expect(() => requireClusterInTags(name, gateways)).toThrow('but it has lab.home')
})

test('a gateway stays while anything depends on it', () => {
  const staying = (gateways: readonly Candidate[], remainder: Partial<Remainder> = {}) =>
    Object.fromEntries(
      findStayingGateways(gateways, { clusters: [], gateways: [], deletedTags: [clusterTag('lab')], ...remainder }),
    )
  const first = gateway('a', ['lab'])
  expect(staying([first, gateway('b', ['lab'])])).toEqual({})
  expect(staying([first], { gateways: ['c'] })).toEqual({ a: 'it runs the coordinator of c' })
  expect(staying([first], { clusters: [POOL] })).toEqual({ a: 'it runs the coordinator of pool' })
  expect(staying([gateway('c', [])], { clusters: [POOL] })).toEqual({ c: 'it is used by pool' })
  expect(staying([first, gateway('b', ['guest'])])).toEqual({
    a: 'it runs the coordinator of b',
    b: 'it has machines of another cluster',
  })
  expect(staying([gateway('a', ['lab', 'pool'])], { deletedTags: undefined })).toHaveProperty('a')
})

test.each([
  ['every deletion has begun', {}, true],
  ['the head is still saving the home', { machines: [{ phase: 'deleting' }, { phase: 'draining' }] }, false],
  ['the report is from before the end', { revision: 1 }, false],
  ['the agent knows no machine', { machines: [] }, false],
  ['only its own agent can finish in that cloud', { name: 'site' }, false],
  ['the coordinator outlasts that gateway', { name: 'b' }, false],
  ['that agent has finished', { name: 'site', ending: 'gone', machines: [] }, true],
])('whether down may take over if %s', (_, change, expected) => {
  const cloud = { name: 'a', revision: 2, ending: 'waiting', machines: [{ phase: 'deleting' }] }
  const deployment = { state: 'ending', revision: 2, clouds: [cloud, { ...cloud, ...change }] }
  expect(isDrained(deployment as Deployment, [gateway('a', []), gateway('b', [])])).toBe(expected)
})

test("without a record, a cluster's machines are those that have its volumes", () => {
  expect(findClusterTags('lab', [gateway('a', ['lab', 'lab2', 'pool'])])).toEqual([clusterTag('lab')])
})

test('only the stateless machines of a remembered cluster are known to hold no data', () => {
  const remembered = (id: string, stateless: Record<string, number>) => ({
    ...LAB,
    saved: { file: '', clouds: [], deployed: { id, coordinator: '', digest: '', users: [], stateless } },
  })
  const clusters = [LAB, remembered('pool', {}), remembered('lab', { head: 1 })]
  expect(findUnknownMachines(gateway('a', ['lab', 'pool', 'other']), clusters).map(({ id }) => id)).toEqual([
    'pool',
    'other',
  ])
  expect(findUnknownMachines(gateway('a', ['lab']), [remembered('lab', { worker: 2 })])).toMatchObject([{ id: 'lab' }])
})

test('a gateway without the coordinator is removed although other clouds have clusters', () => {
  const remainder = { clusters: [POOL], gateways: ['c'], deletedTags: [] }
  expect([...findStayingGateways([gateway('a', []), gateway('b', [])], remainder).keys()]).toEqual(['a'])
})

test('machines are deleted with their gateway only if the cluster is ending, and its coordinator goes too', () => {
  const clouds = [
    { name: 'a', revision: 2, machines: [{ phase: 'deleting' }] },
    { name: 'b', ending: 'written-off', machines: [] },
  ]
  const deployment = { state: 'ending', revision: 2, clouds } as unknown as Deployment
  expect(isDrained(deployment, [gateway('b', []), gateway('a', [])])).toBe(true)
  expect(isDrained(deployment, [{ ...gateway('a', []), hasCoordinator: false }])).toBe(false)
  expect(isDrained({ ...deployment, state: 'running' }, [gateway('a', [])])).toBe(false)
})

test('own machines are always left to their agent, which has them wipe their workers', () => {
  const clouds = [{ name: 'own', revision: 2, machines: [{ phase: 'deleting' }] }]
  const deployment = { state: 'ending', revision: 2, clouds } as unknown as Deployment
  expect(isDrained(deployment, [{ ...gateway('own', []), hasCoordinator: true }])).toBe(false)
})
