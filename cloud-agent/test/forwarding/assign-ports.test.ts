import { expect, test } from 'vitest'
import { assignPorts, type PortClaim } from '../../src/forwarding/assign-ports.ts'
import { firstPortsOf } from '../../src/forwarding/forwarding-table.ts'
import type { InstanceRecord } from '../../src/lifecycle/instance-record.ts'
import { sampleRecord } from '../lifecycle/sample-record.ts'

const network = { range: '198.18.0.0/15', port: 51_820, blocks: [] }
const services = [
  { name: 'head', kind: 'singleton', access: 'public' } as const,
  { name: 'worker', kind: 'scalable' } as const,
]
const ADDRESSES: Record<string, string[]> = { a: ['10.0.0.5'], b: ['198.18.0.1', '172.17.0.1', '10.0.0.6'] }

function assign(
  previous: readonly PortClaim[],
  records: readonly InstanceRecord[],
  { last = 42_031, isListed = true } = {},
) {
  return assignPorts(previous, {
    ports: firstPortsOf({ first: 42_000, last }),
    records,
    deploymentOf: (name) => ({ name, network, definition: { services, clouds: [{ name: 'here' }] } }),
    instanceOf: (id) => (isListed ? { addresses: ADDRESSES[id] ?? [] } : undefined),
  })
}

const head = (change: Partial<InstanceRecord> = {}, generation = 1) =>
  sampleRecord({ phase: 'joined', instance: 'a', ...change, slot: { service: 'head', generation } })

test('a replaced head keeps its port, which leads to the new machine once that has joined', () => {
  const first = assign([], [head(), sampleRecord({ phase: 'joined', instance: 'b' })])
  const port = first[0]?.port
  expect(first.map(({ forward }) => forward)).toEqual([{ port, target: '10.0.0.5', wireguardPort: 51_820 }])
  const next = { instance: 'b', address: '10.0.0.6' }
  const booting = assign(assign(first, []), [head({ ...next, phase: 'booting' }, 2)])
  expect(booting.map(({ forward }) => forward)).toEqual([undefined])
  expect(assign(booting, [head({ phase: 'draining' }), head(next, 2)])).toMatchObject([
    { forward: { port, target: '10.0.0.6' } },
  ])
})

test('a restart changes nothing, even before the cloud has responded, and a lost journal gives the same port', () => {
  const claims = assign([], [head()])
  expect(assign(claims, [head()], { isListed: false })).toEqual(claims)
  expect(assign([], [head({}, 7)])[0]?.port).toBe(claims[0]?.port)
  expect(assign(claims, [head({ instance: 'b' }, 2)], { isListed: false })[0]?.forward).toBeUndefined()
})

test('a machine cannot direct its ports to an address that the cloud does not report for it', () => {
  expect(assign([], [head({ address: '10.0.0.99' })])[0]?.forward?.target).toBe('10.0.0.5')
})

test('when the ports run out, nobody loses one, and the next one that becomes unused is handed on', () => {
  const headOf = (cluster: string) => head({ cluster, name: cluster })
  const owners = (claims: readonly PortClaim[]) => claims.map(({ record }) => record).toSorted()
  const full = assign([], ['y', 'z'].map(headOf), { last: 42_004 })
  expect(full.map(({ port }) => port).toSorted()).toEqual([42_000, 42_002])
  expect(assign(full, ['x', 'y', 'z'].map(headOf), { last: 42_004 })).toEqual(full)
  expect(owners(assign(full, ['x', 'z'].map(headOf), { last: 42_004 }))).toEqual(['x', 'z'])
})
