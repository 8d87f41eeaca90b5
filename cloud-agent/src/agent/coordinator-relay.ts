import { withPeer } from '@muster/contexts/join/multiaddr.ts'
import type { CoordinatorMesh } from './coordinator-mesh.ts'

/** Each makes user-data longer. */
const MAX_ADDRESSES = 2

/**
 * The coordinator as a relay for machines and members that cannot connect to this agent: its multiaddrs with `/p2p/`, as far as
 * they are known. None for an agent that announces an address: who does, answers for it.
 *
 * @param peer - of the coordinator
 */
export function createCoordinatorRelay(
  { addresses }: Pick<CoordinatorMesh, 'addresses'>,
  { peer, announce }: { readonly peer: string; readonly announce: readonly string[] },
): () => readonly string[] {
  if (announce.length > 0) return () => []
  return () =>
    addresses()
      .slice(0, MAX_ADDRESSES)
      .map((address) => withPeer(address, peer))
}
