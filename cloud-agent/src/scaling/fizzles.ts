import { decodeJson } from '@muster/protocol/encoding/json.ts'
import type { ClusterService } from '@muster/protocol/wire/clusters.ts'
import type { Journal } from '../journal/journal.ts'
import type { PlaceChange } from '../places/ledger.ts'
import { Fizzle, fizzleAfter } from './vacuum.ts'

/** Which services without a queue have had machines that found no work; outlives the agent. */
export interface Fizzles {
  of(cluster: string, service: string): Fizzle | undefined
  /** Learns from what becomes of a machine. @param services - of its cluster */
  learn(change: PlaceChange, services: readonly ClusterService[], now: number): void
  /** What found no work may find some now. */
  forget(cluster: string): void
}

const FACT = 'fizzle '
const DEFAULT_FIZZLE_SECONDS = 600

/** How long a machine of a service lives at least when it has found work. */
export function fizzleMsOf({ fizzleSeconds = DEFAULT_FIZZLE_SECONDS }: ClusterService): number {
  return fizzleSeconds * 1000
}

export function openFizzles(journal: Pick<Journal, 'factOf' | 'factNames' | 'saveFact' | 'removeFact'>): Fizzles {
  const factOf = (cluster: string, service: string) => `${FACT}${cluster}/${service}`
  const read = (name: string) => decodeJson(Fizzle, JSON.stringify(journal.factOf(name)))
  const known = new Map(journal.factNames(FACT).map((name) => [name, read(name)]))
  return {
    of: (cluster, service) => known.get(factOf(cluster, service)),
    learn(change, services, now) {
      const { cluster, slot } = change.after
      const service = services.find(({ name }) => name === slot.service)
      if (service?.vacuum !== true) return
      const name = factOf(cluster, service.name)
      const before = known.get(name)
      const after = fizzleAfter(before, change, { fizzleMs: fizzleMsOf(service), now })
      if (after === before) return
      known.set(name, after)
      if (after === undefined) journal.removeFact(name)
      else journal.saveFact(name, after)
    },
    forget(cluster) {
      for (const name of [...known.keys()].filter((one) => one.startsWith(factOf(cluster, '')))) {
        journal.removeFact(name)
        known.delete(name)
      }
    },
  }
}
