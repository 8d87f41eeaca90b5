import { HOUR_MS } from '@muster/protocol/time/units.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { CloudError } from './cloud-error.ts'

/** A cached list of the images that a distribution's publisher offers. */
export interface PublishedImages<T> {
  /** Returns the list. While it cannot be fetched, the previous one is returned, which is empty at first. */
  list(signal: AbortSignal): Promise<readonly T[]>
  /** Why the last fetch failed, if it did. */
  error(): CloudError | undefined
  /** Makes the next `list` fetch again, because an image turned out to be gone. */
  expire(): void
}

/** How long a list is used. Publishers release at most one image a day, and their lists are megabytes long. */
const MAX_AGE_MS = 6 * HOUR_MS
/** Delay before a failed fetch is repeated. */
const RETRY_MS = 120_000

/** Creates the cache. A publisher's outage must not hide the account's own images, so `list` tolerates cloud errors. */
export function cachePublishedImages<T>(
  fetch: (signal: AbortSignal) => Promise<readonly T[]>,
  clock: Pick<Clock, 'now'>,
): PublishedImages<T> {
  let images: readonly T[] = []
  let lastError: CloudError | undefined
  let expiresAt = Number.NEGATIVE_INFINITY
  return {
    async list(signal) {
      if (clock.now() < expiresAt) return images
      try {
        images = await fetch(signal)
        lastError = undefined
      } catch (error) {
        if (!(error instanceof CloudError)) throw error
        lastError = error
      }
      expiresAt = clock.now() + (lastError === undefined ? MAX_AGE_MS : RETRY_MS)
      return images
    },
    error: () => lastError,
    expire() {
      expiresAt = Number.NEGATIVE_INFINITY
    },
  }
}
