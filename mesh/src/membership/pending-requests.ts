import type { PeerId } from '../trust/membership.ts'

/** Subject of a request that awaits its response. */
export type PendingRequest =
  | { readonly type: 'probe'; readonly peer: PeerId; readonly probe: number }
  | { readonly type: 'indirect-probe'; readonly peer: PeerId; readonly probe: number }
  | { readonly type: 'peers' }

/** Requests that await a response. Above `MAX_REQUESTS` the oldest is dropped and its response ignored. */
export interface PendingRequests {
  /** @returns the id to send with the request */
  open(about: PendingRequest): number
  /** Removes a request. @returns its subject; undefined when the id is unknown or was closed before */
  close(id: number): PendingRequest | undefined
}

const MAX_REQUESTS = 1_024

/** Creates an empty list of requests. */
export function createPendingRequests(): PendingRequests {
  const open = new Map<number, PendingRequest>()
  let count = 0
  return {
    open(about) {
      count += 1
      open.set(count, about)
      const [oldest] = open.keys()
      if (open.size > MAX_REQUESTS && oldest !== undefined) open.delete(oldest)
      return count
    },
    close(id) {
      const about = open.get(id)
      open.delete(id)
      return about
    },
  }
}
