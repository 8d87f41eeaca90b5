import type { Clock } from '@muster/runtime/time/clock.ts'
import { MAX_CERTIFICATES_PER_MESSAGE } from '../records/sync-messages.ts'
import type { PeerId } from '../trust/membership.ts'

/** Maximum number of certificates being fetched, across all requests. */
const MAX_WAITING = 512
/** Time to gather owners into one request. */
const BATCH_WINDOW_MS = 20

/** Requests certificates of unknown owners from the neighbors that pass on their records. */
export interface CertificateRequests {
  /** @returns true if the neighbor responded; the certificates that it had are then admitted */
  request(from: PeerId, owner: PeerId): Promise<boolean>
}

interface Batch {
  readonly owners: Set<PeerId>
  readonly responded: Promise<boolean>
}

/**
 * Creates the batching certificate fetcher.
 *
 * @param fetch - requests certificates from one neighbor and admits them; never rejects, and resolves false on failure
 */
export function createCertificateRequests(
  clock: Pick<Clock, 'sleep'>,
  fetch: (from: PeerId, owners: readonly PeerId[]) => Promise<boolean>,
): CertificateRequests {
  const gathering = new Map<PeerId, Batch>()
  let waiting = 0
  const begin = (from: PeerId): Batch => {
    const owners = new Set<PeerId>()
    const run = async () => {
      await clock.sleep(BATCH_WINDOW_MS)
      gathering.delete(from)
      try {
        return await fetch(from, [...owners])
      } finally {
        waiting -= owners.size
      }
    }
    return { owners, responded: run() }
  }
  return {
    async request(from, owner) {
      const batch = gathering.get(from) ?? begin(from)
      gathering.set(from, batch)
      if (!batch.owners.has(owner)) {
        if (waiting >= MAX_WAITING || batch.owners.size >= MAX_CERTIFICATES_PER_MESSAGE) return false
        batch.owners.add(owner)
        waiting += 1
      }
      return batch.responded
    },
  }
}
