import { expect, test } from 'vitest'
import { findPrivateInDefinition } from '../../src/market/private-definition.ts'

test('secrets and private addresses in a cluster definition are found, per service', () => {
  const probe = { type: 'command', command: ['check', '--password', 'hunter2'] } as const
  const services = [
    { name: 'head', kind: 'singleton', provides: [{ name: 'db', port: 1, probe }] },
    { name: 'worker', kind: 'scalable', demand: { source: 'own', command: ['ask', 'http://10.1.2.3/jobs'] } },
    { name: 'web', kind: 'singleton', context: 'alice/web@1', parameters: { 'admin-password': 'hunter2', slots: 4 } },
    { name: 'plain', kind: 'singleton', context: 'alice/web@1', parameters: { site: 'north', 'admin-password': '' } },
  ] as const
  const description = 'Its queue is at 10.1.2.3.'
  expect(findPrivateInDefinition({ description, services: structuredClone(services) as never })).toEqual([
    { kind: 'address' },
    { service: 'head', kind: 'secret' },
    { service: 'worker', kind: 'address' },
    { service: 'web', kind: 'secret' },
  ])
})
