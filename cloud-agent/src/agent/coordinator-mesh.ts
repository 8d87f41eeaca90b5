import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Journal } from '../journal/journal.ts'

/** Where the coordinator's own member is reached; members find each other without it, if need be. */
export interface CoordinatorMesh {
  /** Multiaddrs; those of the last run until it has answered. */
  addresses(): readonly string[]
  /** Asks once for each run of the agent, or until there is one. Never fails. */
  learn(signal: AbortSignal): Promise<void>
}

const FACT = 'coordinator addresses'

/** The addresses in the journal, and the coordinator that knows better. */
export function createCoordinatorMesh(
  api: Pick<ApiClient, 'meta'>,
  journal: Pick<Journal, 'factOf' | 'saveFact'>,
  log: Log,
): CoordinatorMesh {
  const kept = journal.factOf(FACT)
  let addresses: readonly string[] = Array.isArray(kept) ? kept.map(String) : []
  let isLearned = false
  return {
    addresses: () => addresses,
    async learn(signal) {
      if (isLearned) return
      try {
        const { mesh } = await api.meta({ signal })
        addresses = mesh?.addresses ?? []
        // Its port opens with the first cluster.
        isLearned = addresses.length > 0
        journal.saveFact(FACT, addresses)
      } catch (error) {
        log.debug({ error }, 'the addresses of the coordinator in the mesh are not known')
      }
    },
  }
}
