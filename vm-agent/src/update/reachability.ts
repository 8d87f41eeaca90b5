import type { Fetch } from '@muster/protocol/api/requester.ts'

/** Tracks whether the coordinator has been reached. */
export interface Reachability {
  /** A `fetch` that records successful responses. */
  readonly fetch: Fetch
  /** Whether any request has succeeded since this process started. */
  hasResponded(): boolean
}

/**
 * Counts only successful responses: a version whose requests are all rejected has not really reached the coordinator.
 */
export function watchReachability(fetch: Fetch): Reachability {
  let hasResponded = false
  return {
    async fetch(url, init) {
      const response = await fetch(url, init)
      hasResponded ||= response.ok
      return response
    },
    hasResponded: () => hasResponded,
  }
}
