import type { DeployedCloud, Deployment, MachineReport } from '@muster/protocol/wire/clusters/deployments.ts'
import { expect, test } from 'vitest'
import { listMachines, type MachineSources } from '../../src/clusters/list-machines.ts'

const AT = '2026-11-22T12:00:00Z'
const definition: MachineSources['definition'] = {
  description: '',
  services: [{ name: 'worker', kind: 'scalable', max: 10 }],
  clouds: [{ name: 'north' }, { name: 'desk' }],
}

function report(slot: number, phase: MachineReport['phase'] = 'joined'): MachineReport {
  const position = { service: 'worker', slot, generation: 0, since: AT, addresses: [`192.0.2.${slot}`] }
  return { ...position, phase, ...(phase === 'booting' ? {} : { peer: `peer-${slot}` }) }
}

function member(
  slot: number,
  status: MachineSources['members'][number]['status'],
  cloud = 'north',
): MachineSources['members'][number] {
  const position = { service: 'worker', cloud, slot, generation: 0 }
  return { peer: `peer-${slot}`, role: 'worker', slot: position, status, address: `198.51.100.${slot}` }
}

function deployed(
  machines: readonly MachineReport[],
  { state = 'running', isOnline = true }: Partial<Pick<Deployment, 'state'> & Pick<DeployedCloud, 'isOnline'>> = {},
): NonNullable<MachineSources['deployment']> {
  return { state, changedAt: AT, clouds: [{ name: 'north', isOnline, machines: [...machines] }] }
}

const statesOf = (sources: Partial<MachineSources>) =>
  listMachines({ definition, deployment: undefined, members: [], ...sources }).map(
    ({ slot, cloud, state }) => `${cloud} ${slot} ${state}`,
  )

test('cloud machines are listed as their agents report them, along with manually joined ones', () => {
  const deployment = deployed([report(1), report(0, 'booting')])
  const members = [member(1, 'alive'), member(7, 'alive', 'desk'), member(8, 'gone', 'desk'), member(9, 'left', 'desk')]
  const agent = { ...member(5, 'alive'), role: 'cloud-agent' } as const
  expect(statesOf({ deployment, members: [agent, ...members] })).toEqual([
    'north 0 starting',
    'north 1 ready',
    'desk 7 joined',
    'desk 8 silent',
  ])
})

test('a machine is silent when it or its agent stops reporting, unless its member is still seen', () => {
  const reports = [report(0), report(1), report(2, 'deleting')]
  const members = [member(0, 'gone'), member(1, 'alive'), member(2, 'gone')]
  expect(statesOf({ deployment: deployed(reports), members })).toEqual([
    'north 0 silent',
    'north 1 ready',
    'north 2 leaving',
  ])
  expect(statesOf({ deployment: deployed(reports, { isOnline: false }), members })).toEqual([
    'north 0 silent',
    'north 1 ready',
    'north 2 silent',
  ])
})

test('a member is no longer listed once its agent has deleted its machine', () => {
  expect(statesOf({ deployment: deployed([]), members: [member(3, 'gone')] })).toEqual([])
})

test('while a cluster ends, all its machines are leaving', () => {
  const deployment = deployed([report(0)], { state: 'ending' })
  expect(statesOf({ deployment, members: [member(0, 'alive')] })).toEqual(['north 0 leaving'])
})
