import type { TokenEntry } from '../../src/trust/join-token.ts'
import { identityOf, START } from '../trust/cluster.ts'

const USER = identityOf(90).peer

/** Returns the entries for a token in its own slot: issued, and optionally used. */
export function lifeOf(slot: number, isUsed: boolean, expiresAt: number = START + 3_600_000): readonly TokenEntry[] {
  const hash = slot.toString(16).padStart(64, '0')
  const index = { service: 'worker', cloud: 'a', slot, generation: 1 }
  const issued: TokenEntry = {
    type: 'issued',
    token: { hash, cluster: 'clu_test', role: 'worker', slot: index, expiresAt },
  }
  return isUsed ? [issued, { type: 'used', hash, peer: USER, usedAt: START }] : [issued]
}
