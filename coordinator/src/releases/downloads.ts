import type { Clock } from '@muster/runtime/time/clock.ts'
import { createFairSlots } from '../fairness/fair-slots.ts'
import { groupsOf } from '../fairness/groups.ts'
import { createRateMeter } from '../fairness/rate-meter.ts'
import { ApiError } from '../http/errors/api-error.ts'

/** Retry-After is 5 to 15 seconds, so that machines that boot together do not retry together. */
const RETRY_SECONDS = { least: 5, spread: 11 }
/** A download slower than this can be evicted by any other when all slots are in use. */
const MIN_BYTES_PER_SECOND = 32_768

/** A download that needs a slot. */
export interface Download {
  readonly address: string
  /** Bytes read for it so far. */
  readonly bytesRead: () => number
  /** Aborts it. The client can resume with Range. */
  readonly breakOff: () => void
}

/** Limits concurrent downloads, so that a boot storm cannot starve the API. */
export interface Downloads {
  /**
   * Acquires a slot. If none is free, it evicts a stalled download or one from a busier network or host.
   *
   * @returns an idempotent function that releases the slot
   * @throws {ApiError} too-many-downloads if no download can be evicted
   */
  take(download: Download): () => void
}

/** The dependencies of the download limiter. */
export interface DownloadsDeps {
  readonly clock: Clock
  readonly limit: number
  /** Returns 32 random bits. */
  readonly draw: () => number
  readonly onChange: (change: 1 | -1) => void
}

/** Creates the download limiter. */
export function createDownloads({ clock, limit, draw, onChange }: DownloadsDeps): Downloads {
  const slots = createFairSlots({ capacity: limit, minRate: MIN_BYTES_PER_SECOND })
  return {
    take({ address, bytesRead, breakOff }) {
      const rate = createRateMeter(clock, bytesRead)
      const leave = slots.take({ groups: groupsOf(address, false), rate, evict: breakOff })
      if (leave === undefined) {
        const seconds = RETRY_SECONDS.least + (draw() % RETRY_SECONDS.spread)
        throw new ApiError('too-many-downloads', undefined, { headers: { 'retry-after': String(seconds) } })
      }
      onChange(1)
      let isBack = false
      return () => {
        if (isBack) return
        isBack = true
        leave()
        onChange(-1)
      }
    },
  }
}
