import { withPeer } from '@muster/contexts/join/multiaddr.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import { Type } from 'typebox'
import { defineEntry } from '../journal/entries.ts'
import type { Journal } from '../journal/journal.ts'

/**
 * Mesh addresses of the coordinator. They are optional, because members can also find each other without the
 * coordinator.
 */
export interface CoordinatorMesh {
  /** The coordinator's multiaddrs. Until the first refresh, these are the ones stored by the previous run. */
  addresses(): readonly string[]
  /** The coordinator's peer ID. It changes if the coordinator loses its key. */
  peer(): string | undefined
  /** Fetches the addresses, unless they were already fetched since `invalidate`. Never throws. */
  refresh(signal: AbortSignal): Promise<void>
  /** Makes the next `refresh` fetch again, because the coordinator may have restarted. */
  invalidate(): void
}

const StoredMesh = Type.Object({ peer: Type.Optional(Type.String()), addresses: Type.Array(Type.String()) })
const COORDINATOR_MESH = defineEntry('coordinator', StoredMesh, { isCache: true })

/** Loads the stored addresses from the journal. `refresh` fetches the current ones from the coordinator. */
export function createCoordinatorMesh(
  api: Pick<ApiClient, 'meta'>,
  journal: Pick<Journal, 'getEntry' | 'setEntry'>,
  log: Log,
): CoordinatorMesh {
  const stored = COORDINATOR_MESH.get(journal)
  let peer = stored?.peer
  let addresses: readonly string[] = stored?.addresses ?? []
  let isFetched = false
  return {
    addresses: () => addresses,
    peer: () => peer,
    invalidate() {
      isFetched = false
    },
    async refresh(signal) {
      if (isFetched) return
      try {
        const { mesh } = await api.meta({ signal })
        peer = mesh?.peer
        addresses = mesh?.addresses ?? []
        // Fetch again if the list is empty, because the coordinator opens its mesh port only once it has a cluster.
        isFetched = addresses.length > 0
        COORDINATOR_MESH.set(journal, { ...withoutUndefined({ peer }), addresses })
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
 */
export function createCoordinatorRelay(
  coordinator: Pick<CoordinatorMesh, 'addresses' | 'peer'>,
  announce: readonly string[],
): () => readonly string[] {
  return () => {
    const peer = coordinator.peer()
    if (announce.length > 0 || peer === undefined) return []
    return coordinator
      .addresses()
      .slice(0, MAX_ADDRESSES)
      .map((address) => withPeer(address, peer))
  }
}
