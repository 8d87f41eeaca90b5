import type { Mesh } from '@muster/mesh/mesh.ts'
import { signAsOwner } from '@muster/mesh/simulator/owner.ts'
import { createIdentity } from '@muster/mesh/trust/identity.ts'
import { expect, test } from 'vitest'
import { agentsFor } from '../../src/assignment/poll-assignment.ts'

const agents = (...peers: readonly string[]) => peers.map((peer) => ({ peer, addresses: [] }))
const DEFINITION = {
  ...signAsOwner({
    cluster: `clu_${'1'.repeat(26)}`,
    name: 'analysis',
    version: 1,
    coordinator: createIdentity(new Uint8Array(32)).peer,
    clouds: [],
    services: [],
  }),
  clouds: [
    { name: 'north', agents: agents('ann', 'bob') },
    { name: 'south', agents: agents('eve') },
  ],
}

/** The agents that a machine in the cloud `north` contacts. */
function admittedBy(issuer: string, phase: ReturnType<Mesh['phase']> = { phase: 'member' }) {
  const slot = { service: 'worker', cloud: 'north', slot: 0, generation: 0 }
  const membership = { cluster: 'clu_a', peer: 'me', role: 'worker', slot, issuer, issuedAt: 0, expiresAt: 1 } as const
  return agentsFor({ phase: () => phase, membership: () => membership, definition: () => DEFINITION })
}

test('a machine contacts the agents of its own cloud, starting with the one that admitted it', () => {
  expect(admittedBy('bob')).toEqual(['bob', 'ann'])
  expect(admittedBy('ann')).toEqual(['ann', 'bob'])
})

test("it contacts no agent if the coordinator or another cloud's agent admitted it, or if it is not a member", () => {
  expect(admittedBy('coordinator')).toEqual([])
  expect(admittedBy('eve')).toEqual([])
  expect(admittedBy('ann', { phase: 'lapsed', problem: undefined })).toEqual([])
})
