import { silentLog } from '@muster/runtime/logging/log.ts'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { createMemoryJournal } from '../../simulator/issuer-journal.ts'
import { verifyDefinition } from '../../src/trust/definition.ts'
import { type Identity, verifySignature } from '../../src/trust/identity.ts'
import { createIssuer, type Issuer, type IssuerDeps } from '../../src/trust/issuer.ts'
import {
  createJoinRequest,
  decodeJoinResponse,
  encodeJoinRequest,
  type JoinResponse,
} from '../../src/trust/join-messages.ts'
import { createRefusalCounter, type RefusalCounter } from '../../src/trust/refusals.ts'
import { NO_REVOCATIONS, type RevocationLists } from '../../src/trust/revocation.ts'
import type { IssuerJournal } from '../../src/trust/token-registry.ts'
import { agentA, CLUSTER, defineCluster, identityOf, START, TRUST } from './cluster.ts'

export const MINUTE = 60_000
export const first = identityOf(10)
export const second = identityOf(11)
export const nonce = Uint8Array.from({ length: 16 }, (_, index) => index)
export const definition = defineCluster()
/** What a new member expects of a response from the bench's issuer. */
export const expected = { verifyDefinition: (token: string) => verifyDefinition(token, TRUST), issuer: agentA.peer }
export const SLOT = { service: 'worker', cloud: 'a', slot: 0, generation: 1 }

/** An issuer for cloud a with a controllable clock and revocations, and the peer's side of a join. */
export interface Bench {
  now: number
  revocations: RevocationLists
  readonly issuer: Issuer
  readonly refusals: RefusalCounter
  readonly request: (
    token: string,
    by?: Identity,
    changes?: Partial<Parameters<typeof createJoinRequest>[0]>,
  ) => Promise<JoinResponse>
}

/** Opens an issuer on a journal. */
export async function openBench(
  journal: IssuerJournal = createMemoryJournal(),
  extra: Partial<IssuerDeps> = {},
): Promise<Bench> {
  const state = { now: START, revocations: NO_REVOCATIONS }
  const refusals = createRefusalCounter(silentLog)
  const issuer = await createIssuer({
    identity: agentA,
    verify: verifySignature,
    journal,
    clock: { now: () => state.now },
    random: createSeededRandom(7),
    refusals,
    definition: () => definition,
    revocations: () => state.revocations,
    ...extra,
  })
  const request: Bench['request'] = async (token, by = first, changes = {}) => {
    const input = { cluster: CLUSTER, issuer: agentA.peer, kind: 'join' as const, right: token, nonce, ...changes }
    return decodeJoinResponse(await issuer.respond(encodeJoinRequest(createJoinRequest(input, by)), by.peer))
  }
  return Object.assign(state, { issuer, refusals, request })
}

export const outcomeOf = (response: JoinResponse) => (response.outcome === 'admitted' ? 'admitted' : response.cause)
export const newToken = async (bench: Bench, slot = SLOT) => (await bench.issuer.issueToken(slot)).reveal()
