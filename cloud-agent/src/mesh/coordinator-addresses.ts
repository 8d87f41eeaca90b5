import { withPeer } from '@muster/contexts/join/multiaddr.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Journal } from '../journal/journal.ts'

/**
 * Mesh addresses of the coordinator. They are optional, because members can also find each other without the
 * coordinator.
 */
export interface CoordinatorMesh {
  /** The coordinator's multiaddrs. Until the first refresh, these are the ones stored by the previous run. */
  addresses(): readonly string[]
  /** Fetches the addresses, unless they were already fetched since the agent started. Never throws. */
  refresh(signal: AbortSignal): Promise<void>
}

const JOURNAL_KEY = 'coordinator addresses'

/** Loads the stored addresses from the journal. `refresh` fetches the current ones from the coordinator. */
export function createCoordinatorMesh(
  api: Pick<ApiClient, 'meta'>,
  journal: Pick<Journal, 'getEntry' | 'setEntry'>,
  log: Log,
): CoordinatorMesh {
  const stored = journal.getEntry(JOURNAL_KEY)
  let addresses: readonly string[] = Array.isArray(stored) ? stored.map(String) : []
  let isFetched = false
  return {
    addresses: () => addresses,
    async refresh(signal) {
      if (isFetched) return
      try {
        const { mesh } = await api.meta({ signal })
        addresses = mesh?.addresses ?? []
        // Fetch again if the list is empty, because the coordinator opens its mesh port only once it has a cluster.
        isFetched = addresses.length > 0
        journal.setEntry(JOURNAL_KEY, addresses)
      } catch (error) {
        log.debug({ error }, "failed to fetch the coordinator's mesh addresses")
      }
    },
  }
}

/** Maximum number of relay addresses. Each one makes the user-data longer. */
const MAX_ADDRESSES = 2

/**
 * Returns the coordinator's known multiaddrs (with `/p2p/`) for use as a relay by machines and members that cannot
 * connect to this agent directly. An agent with `announce` set is assumed to be reachable and uses no relay.
 *
 * @param peer - peer ID of the coordinator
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
