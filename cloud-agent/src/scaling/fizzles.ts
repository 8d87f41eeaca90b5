import { decodeJson } from '@muster/protocol/encoding/json.ts'
import type { ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import type { Journal } from '../journal/journal.ts'
import type { RecordChange } from '../lifecycle/agent-state.ts'
import { Fizzle, fizzleAfter } from './vacuum.ts'

/**
 * Persists the last fizzle of each vacuum service. A fizzle is a machine that exited early because it found no work.
 */
export interface Fizzles {
  of(cluster: string, service: string): Fizzle | undefined
  /** Updates the fizzle from a record change. @param services - the services of the record's cluster */
  observe(change: RecordChange, services: readonly ClusterService[], now: number): void
  /** Clears a cluster's fizzles, for example after a new deployment. */
  forget(cluster: string): void
}

const FACT = 'fizzle '
const DEFAULT_FIZZLE_SECONDS = 600

/** The lifetime below which a machine counts as having fizzled, in milliseconds. */
export function fizzleMsOf({ fizzleSeconds = DEFAULT_FIZZLE_SECONDS }: ClusterService): number {
  return fizzleSeconds * 1000
}

export function openFizzles(journal: Pick<Journal, 'factOf' | 'factNames' | 'saveFact' | 'removeFact'>): Fizzles {
  const factOf = (cluster: string, service: string) => `${FACT}${cluster}/${service}`
  const read = (name: string) => decodeJson(Fizzle, JSON.stringify(journal.factOf(name)))
  const known = new Map(journal.factNames(FACT).map((name) => [name, read(name)]))
  return {
    of: (cluster, service) => known.get(factOf(cluster, service)),
    observe(change, services, now) {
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
      for (const name of [...known.keys()].filter((item) => item.startsWith(factOf(cluster, '')))) {
        journal.removeFact(name)
        known.delete(name)
      }
    },
  }
}
