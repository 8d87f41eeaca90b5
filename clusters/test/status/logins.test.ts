import type { Deployment, MachineReport } from '@muster/protocol/wire/clusters/deployments.ts'
import { expect, test } from 'vitest'
import { findLogins, formatLogin } from '../../src/status/logins.ts'

const since = '2026-01-01T00:00:00.000Z'

function loginsOf(change: Partial<MachineReport>): readonly string[] {
  const head = { name: 'head-0', service: 'head', slot: 0, generation: 1, phase: 'joined', since } as const
  const machines = [{ ...head, addresses: ['10.0.0.5'], ...change }]
  const clouds = [{ name: 'a', machines }] as Deployment['clouds']
  const services = [{ name: 'head', kind: 'singleton', access: 'public' } as const]
  return findLogins({ services }, { state: 'running', clouds }).map((login) => formatLogin(login, 'ada'))
}

test("a public machine is reached at its own address, or at a gateway's port once that is forwarded", () => {
  expect(loginsOf({ addresses: ['10.0.0.5', '203.0.113.9'] })).toEqual(['ssh ada@203.0.113.9'])
  expect(loginsOf({ conditions: [{ type: 'not-forwarded', message: '', since }] })).toEqual([])
  expect(loginsOf({ forwarded: { address: '203.0.113.7', port: 42_002 } })).toEqual(['ssh -p 42002 ada@203.0.113.7'])
})
