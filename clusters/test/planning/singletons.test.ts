import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { DeployedMachines } from '@muster/protocol/wire/clusters/deployments.ts'
import { expect, test } from 'vitest'
import { recordVacatedClouds, replaceLostMachine } from '../../src/planning/singletons.ts'

const services: ClusterDefinition['services'] = [
  { name: 'head', kind: 'singleton' },
  { name: 'pair', kind: 'singleton', count: 2 },
  { name: 'worker', kind: 'scalable' },
]
const kind = { flavor: 'small', image: 'debian' }
/** Parses lines such as `head 1 0 0`: a service's machine counts in three clouds. */
const machinesOf = (...lines: readonly string[]): readonly DeployedMachines[] =>
  lines.flatMap((line) => {
    const [service = '', ...counts] = line.split(' ')
    return counts.map((count, index) => ({ service, cloud: 'abc'[index] ?? '', count: Number(count), ...kind }))
  })
/** Notation: `b5` means left in revision 5, `b5!` means lost, and `c` is the current cloud. */
const cloudsOf = (machines: readonly DeployedMachines[], desired = 'head') =>
  machines
    .filter(({ service, count, leftIn }) => service === desired && (count > 0 || leftIn !== undefined))
    .map(({ cloud, leftIn = '', isLost }) => `${cloud}${leftIn}${isLost === true ? '!' : ''}`)
    .toSorted()
const deployed = (revision: number, machines: readonly DeployedMachines[]) => ({
  revision,
  definition: { services },
  machines,
})

test('a singleton records each cloud that it left, until it returns there', () => {
  let machines = recordVacatedClouds(deployed(0, []), machinesOf('head 1 0 0'))
  expect(cloudsOf(machines)).toEqual(['a'])
  machines = recordVacatedClouds(deployed(4, machines), machinesOf('head 0 1 0'))
  expect(cloudsOf(machines)).toEqual(['a5', 'b'])
  machines = recordVacatedClouds(deployed(6, machines), machinesOf('head 0 1 0'))
  expect(cloudsOf(machines)).toEqual(['a5', 'b'])
  machines = recordVacatedClouds(deployed(7, machines), machinesOf('head 0 0 1').slice(1))
  expect(cloudsOf(machines)).toEqual(['a5', 'b8', 'c'])
  machines = recordVacatedClouds(deployed(8, machines), machinesOf('head 1 0 0'))
  expect(cloudsOf(machines)).toEqual(['a', 'b8', 'c9'])
})

test('multi-machine services move freely, and markers set by a client are ignored', () => {
  const before = machinesOf('pair 2 0 0', 'worker 3 0 0')
  const next = recordVacatedClouds(
    deployed(1, before),
    machinesOf('pair 0 2 0', 'worker 0 3 0').map((one) => ({ ...one, leftIn: 9, isLost: true })),
  )
  expect([...cloudsOf(next, 'pair'), ...cloudsOf(next, 'worker')]).toEqual(['b', 'b'])
})

test('when the owner declares a machine lost, it starts in another cloud or where it is already pending', () => {
  const machines = machinesOf('head 1 0 0', 'worker 0 2 0')
  const replace = (all: readonly DeployedMachines[], cloud?: string) =>
    cloudsOf(replaceLostMachine(deployed(2, all), { service: 'head', ...(cloud === undefined ? {} : { cloud }) }))
  expect(replace(machines)).toEqual(['a3!', 'b'])
  expect(replace(machines, 'c')).toEqual(['a3!', 'c'])
  const waiting = recordVacatedClouds(deployed(1, machines), machinesOf('head 0 0 1'))
  expect(replace(waiting)).toEqual(['a2!', 'c'])
  expect(replace(waiting, 'b')).toEqual(['a2!', 'b', 'c3!'])
})

test('the replacement of a lost machine gets the per-cloud services in a cloud that was closed', () => {
  const definition = { services: [...services, { name: 'squid', kind: 'per-cloud' } as const] }
  const machines = machinesOf('head 1 0 0', 'squid 1 0 0')
  const replaced = replaceLostMachine({ revision: 1, definition, machines }, { service: 'head' })
  expect(cloudsOf(replaced, 'squid')).toEqual(['a', 'b'])
})

test.each([
  ['head', 'a', 'count-refused'],
  ['head', 'd', 'machines-missing'],
  ['pair', undefined, 'count-refused'],
  ['hed', undefined, 'unknown-service'],
])('%s cannot be replaced in %s', (service, cloud, code) => {
  const request = { service, ...(cloud === undefined ? {} : { cloud }) }
  const all = deployed(1, machinesOf('head 1 0 0', 'pair 1 1 0'))
  expect(() => replaceLostMachine(all, request)).toThrow(expect.objectContaining({ code }))
})
