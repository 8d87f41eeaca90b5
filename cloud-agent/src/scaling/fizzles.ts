import type { ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import { defineEntries } from '../journal/entries.ts'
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

const FIZZLES = defineEntries('fizzle', Fizzle)
const DEFAULT_FIZZLE_SECONDS = 600

/** The lifetime below which a machine counts as having fizzled, in milliseconds. */
export function fizzleMsOf({ fizzleSeconds = DEFAULT_FIZZLE_SECONDS }: ClusterService): number {
  return fizzleSeconds * 1000
}

export function openFizzles(journal: Pick<Journal, 'getEntry' | 'entryKeys' | 'setEntry' | 'deleteEntry'>): Fizzles {
  const keyOf = (cluster: string, service: string) => `${cluster}/${service}`
  const cache: Map<string, Fizzle | undefined> = FIZZLES.all(journal)
  return {
    of: (cluster, service) => cache.get(keyOf(cluster, service)),
    observe(change, services, now) {
      const { cluster, slot } = change.after
      const service = services.find(({ name }) => name === slot.service)
      if (service?.vacuum !== true) return
      const key = keyOf(cluster, service.name)
      const before = cache.get(key)
      const after = fizzleAfter(before, change, { fizzleMs: fizzleMsOf(service), now })
      if (after === before) return
      cache.set(key, after)
      if (after === undefined) FIZZLES.delete(journal, key)
      else FIZZLES.set(journal, key, after)
    },
    forget(cluster) {
      for (const key of [...cache.keys()].filter((item) => item.startsWith(keyOf(cluster, '')))) {
        FIZZLES.delete(journal, key)
        cache.delete(key)
      }
    },
  }
}
