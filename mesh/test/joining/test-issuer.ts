import type { Secret } from '@muster/protocol/secret.ts'
import { type Log, silentLog } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { createMemoryJournal } from '../../simulator/issuer-journal.ts'
import { hashFraction } from '../../src/hash-fraction.ts'
import { serveJoin } from '../../src/joining/serve-join.ts'
import type { Streams } from '../../src/transport/streams.ts'
import type { SignedDefinition } from '../../src/trust/definition.ts'
import { type Identity, verifySignature } from '../../src/trust/identity.ts'
import { createIssuer, type Issuer, type IssuerDeps } from '../../src/trust/issuer.ts'
import type { PeerId, Slot } from '../../src/trust/membership.ts'
import { createRefusalCounter, type RefusalCounter } from '../../src/trust/refusals.ts'
import {
  addRevocations,
  NO_REVOCATIONS,
  type RevocationLists,
  signRevocations,
  verifyRevocations,
} from '../../src/trust/revocation.ts'
import { agentA, defineCluster } from '../trust/cluster.ts'

/** The default slot for tests. */
export const WORKER: Slot = { service: 'worker', cloud: 'a', slot: 0, generation: 1 }

/** Options of an issuer. */
export interface TestIssuerParts extends Partial<Pick<IssuerDeps, 'journal' | 'approve'>> {
  readonly clock: Clock
  readonly streams: Pick<Streams, 'serve'>
  /** @default the agent of cloud a, see admission/cluster.ts */
  readonly identity?: Identity
  readonly definition?: SignedDefinition
  readonly log?: Log
}

/** An issuer that handles join requests. */
export interface TestIssuer {
  readonly issuer: Issuer
  readonly refusals: RefusalCounter
  newToken(slot?: Partial<Slot>): Promise<Secret>
  /** Revokes these peers. */
  revoke(peers: readonly PeerId[], now: number): Promise<void>
  /** Sets the issuer's latest definition. */
  publish(definition: SignedDefinition): void
}

/** Admits members of cloud a, or wherever `parts.identity` may. */
export async function createTestIssuer(parts: TestIssuerParts): Promise<TestIssuer> {
  const { clock, streams, identity = agentA, log = silentLog } = parts
  let definition = parts.definition ?? defineCluster()
  let revocations: RevocationLists = NO_REVOCATIONS
  const refusals = createRefusalCounter(log)
  const issuer = await createIssuer({
    identity,
    verify: verifySignature,
    journal: parts.journal ?? createMemoryJournal(),
    clock,
    // Use a different seed for each issuer, or they would all generate the same tokens.
    random: createSeededRandom(Math.floor(hashFraction(identity.peer) * 2 ** 32)),
    refusals,
    definition: () => definition,
    revocations: () => revocations,
    ...(parts.approve === undefined ? {} : { approve: parts.approve }),
  })
  serveJoin(streams, { issuer, clock, log, refusals })
  return {
    issuer,
    refusals,
    newToken: (slot = {}) => issuer.issueToken({ ...WORKER, ...slot }),
    async revoke(peers, now) {
      const version = (revocations.get(identity.peer)?.version ?? 0) + 1
      const list = await signRevocations({ cluster: definition.cluster, version, now, peers }, identity)
      revocations = addRevocations(revocations, await verifyRevocations(list, definition))
    },
    publish(next) {
      definition = next
    },
  }
}
