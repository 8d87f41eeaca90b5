import { type DefinitionContent, OWNER_PIN, signAsOwner } from '../../simulator/owner.ts'
import type { DefinitionTrust, SignedDefinition } from '../../src/trust/definition.ts'
import { createIdentity, type Identity } from '../../src/trust/identity.ts'

/** Epoch milliseconds at which the tests' clusters begin. */
export const START = 1_800_000_000_000
export const CLUSTER = `clu_${'7'.repeat(26)}`
export const TRUST: DefinitionTrust = { cluster: CLUSTER, owner: OWNER_PIN }

/** The same identity for the same number. */
export function identityOf(number: number): Identity {
  return createIdentity(seedOf(number))
}

/** The secret key of that identity. */
export function seedOf(number: number): Uint8Array {
  const seed = new Uint8Array(32)
  new DataView(seed.buffer).setUint32(0, number)
  return seed
}

export const coordinator: Identity = identityOf(1)
export const agentA: Identity = identityOf(2)
export const agentB: Identity = identityOf(3)
export const stranger: Identity = identityOf(4)

/** Two clouds with an agent each; a cache in each, a head that owns demand, workers. */
export const CONTENT: DefinitionContent = {
  cluster: CLUSTER,
  name: 'analysis',
  version: 1,
  coordinator: coordinator.peer,
  clouds: [
    { name: 'a', agents: [{ peer: agentA.peer, addresses: ['/ip4/127.0.0.1/tcp/4001'] }] },
    { name: 'b', agents: [{ peer: agentB.peer, addresses: [] }] },
  ],
  services: [
    { name: 'proxy', kind: 'per-cloud', ownsDemand: false },
    { name: 'head', kind: 'singleton', ownsDemand: true },
    { name: 'worker', kind: 'scalable', ownsDemand: false },
  ],
}

export function defineCluster(changes: Partial<DefinitionContent> = {}): SignedDefinition {
  return signAsOwner({ ...CONTENT, ...changes })
}

/** The cause inside the error of a promise or function, `none` if there is no error. */
export async function causeOfRejection(attempt: Promise<unknown> | (() => unknown)): Promise<unknown> {
  try {
    await (typeof attempt === 'function' ? attempt() : attempt)
    return 'none'
  } catch (error) {
    return error instanceof Error && 'details' in error
      ? ((error.details as { readonly cause?: unknown }).cause ?? (error as { code?: unknown }).code)
      : error
  }
}
