import { compareStrings } from '@muster/protocol/compare-strings.ts'
import { hashFraction } from '../../hash-fraction.ts'
import type { PeerId } from '../../trust/membership.ts'
import type { Candidate, DialingState, RememberedPeer } from './dialing-state.ts'

/** Time a peer was last seen. Connected peers count as seen in each round, without an update of every candidate. */
export function seenAt({ connected, roundAt }: DialingState, { peer, lastSeenAt }: Candidate): number {
  return connected.has(peer) ? Math.max(lastSeenAt, roundAt) : lastSeenAt
}

/**
 * Picks peers to share with a member that has too few connections, randomly per requester. Only the most recently
 * learned half is used. Otherwise the first members would be shared with all later ones and get too many connections.
 */
export function peersToShare(
  state: DialingState,
  requester: PeerId,
  count: number,
  matches: (peer: PeerId) => boolean,
): readonly Pick<RememberedPeer, 'peer' | 'addresses'>[] {
  const known: { readonly one: Candidate; readonly rank: number }[] = []
  for (const [peer, one] of state.candidates) {
    if (one.isRendezvous || one.addresses.length === 0 || !matches(peer)) continue
    known.push({ one, rank: hashFraction(state.self, requester, peer) })
  }
  const younger = known.slice(Math.min(Math.floor(known.length / 2), Math.max(0, known.length - count)))
  const drawn = younger.sort((left, right) => left.rank - right.rank).slice(0, count)
  return drawn.map(({ one: { peer, addresses } }) => ({ peer, addresses }))
}

/** The list to store, newest first; without rendezvous points, which the configuration and the definition name. */
export function rememberedPeers(state: DialingState): readonly RememberedPeer[] {
  return [...state.candidates.values()]
    .filter(({ isRendezvous, addresses }) => !isRendezvous && addresses.length > 0)
    .map((one) => ({ peer: one.peer, addresses: one.addresses, lastSeenAt: seenAt(state, one) }))
    .toSorted((left, right) => right.lastSeenAt - left.lastSeenAt || compareStrings(left.peer, right.peer))
}
