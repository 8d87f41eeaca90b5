import { createMutex } from '@muster/runtime/async/mutex.ts'
import type { PeerId } from '../trust/membership.ts'
import { signRevocations } from '../trust/revocation.ts'
import { acceptRevocations, rosterOf } from './documents.ts'
import type { NodeState } from './node-state.ts'

/**
 * Maximum length of an issuer's revocation list; the oldest entries are dropped. Their certificates expire within a
 * day, and every change sends the whole list to all members.
 */
const MAX_LISTED = 1000

/** Revokes members that this node has admitted, one after the other, since each list contains the one before. */
export function createExpelling(node: NodeState): (peer: PeerId) => Promise<void> {
  const mutex = createMutex()
  return (peer) =>
    mutex(async () => {
      const { identity, clock, trust } = node.deps
      const own = rosterOf(node).revocations().get(identity.peer)
      if (own?.peers.has(peer) === true) return
      const peers = [...(own?.peers ?? []), peer].slice(-MAX_LISTED)
      const content = { cluster: trust.cluster, version: (own?.version ?? 0) + 1, now: clock.now(), peers }
      await acceptRevocations(node, await signRevocations(content, identity))
    })
}
