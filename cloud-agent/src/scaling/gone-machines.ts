import { queueOwner } from '@muster/clusters/definition/scalable-services.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import type { ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import { Type } from 'typebox'
import type { Journal } from '../journal/journal.ts'
import type { RecordChange } from '../lifecycle/agent-state.ts'

/**
 * Persists the addresses of machines that the cloud has confirmed as deleted. A new head needs them: its queue may
 * still have jobs on machines that were lost before it started.
 */
export interface GoneMachines {
  /** The addresses, oldest first. A newer machine may have reused one. */
  of(cluster: string): readonly string[]
  /** Stores the address when a record reaches `gone`. @param services - the services of the record's cluster */
  observe(change: RecordChange, services: readonly ClusterService[]): void
  forget(cluster: string): void
}

const FACT = 'gone '
/** Maximum number of addresses per cluster. Queues time out older machines on their own. */
const MAX_KNOWN = 1000
const Addresses = Type.Array(Type.String())

export function openGoneMachines(
  journal: Pick<Journal, 'factOf' | 'factNames' | 'saveFact' | 'removeFact'>,
): GoneMachines {
  const read = (name: string) => decodeJson(Addresses, JSON.stringify(journal.factOf(name))) ?? []
  const known = new Map(journal.factNames(FACT).map((name) => [name, read(name)]))
  const addressesOf = (cluster: string): readonly string[] => known.get(FACT + cluster) ?? []
  return {
    of: addressesOf,
    observe({ after: { cluster, phase, address } }, services) {
      if (phase !== 'gone' || address === undefined || queueOwner(services) === undefined) return
      const others = addressesOf(cluster).filter((item) => item !== address)
      const addresses = [...others, address].slice(-MAX_KNOWN)
      known.set(FACT + cluster, addresses)
      journal.saveFact(FACT + cluster, addresses)
    },
    forget(cluster) {
      if (known.delete(FACT + cluster)) journal.removeFact(FACT + cluster)
    },
  }
}
