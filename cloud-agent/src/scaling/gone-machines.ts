import { queueOwner } from '@muster/clusters/autoscaler/scalable-services.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import type { ClusterService } from '@muster/protocol/wire/clusters.ts'
import { Type } from 'typebox'
import type { Journal } from '../journal/journal.ts'
import type { PlaceChange } from '../places/ledger.ts'

/**
 * Addresses of machines that are gone, by the word of their cloud. A head asks for them: its queue may have jobs on machines that
 * were lost before it came, and of which it never hears. Outlives the agent.
 */
export interface GoneMachines {
  /** In the order in which they went. A later machine may have the address of one that is gone. */
  of(cluster: string): readonly string[]
  /** Learns from what becomes of a machine. @param services - of its cluster */
  learn(change: PlaceChange, services: readonly ClusterService[]): void
  forget(cluster: string): void
}

const FACT = 'gone '
/** Of one cluster. Queues forget by themselves those that went long ago. */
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
    learn({ after: { cluster, phase, address } }, services) {
      if (phase !== 'gone' || address === undefined || queueOwner(services) === undefined) return
      const others = addressesOf(cluster).filter((one) => one !== address)
      const addresses = [...others, address].slice(-MAX_KNOWN)
      known.set(FACT + cluster, addresses)
      journal.saveFact(FACT + cluster, addresses)
    },
    forget(cluster) {
      if (known.delete(FACT + cluster)) journal.removeFact(FACT + cluster)
    },
  }
}
