import { createFairSlots } from '../fairness/fair-slots.ts'
import type { Parts } from '../parts.ts'
import { ApiError } from './errors/api-error.ts'
import { type PollResult, pollUntilUpdate } from './long-poll.ts'

/** Retry-After when no long-poll slot is free. The client still counts as online during this time. */
const RETRY_AFTER_S = 30

/** A machine or cloud agent that keeps one request open to report its status and wait for work. */
export interface LongPollClient {
  /** A new request with the same id ends the previous one. */
  readonly id: string
  /** Long-poll slots are shared evenly among owners. */
  readonly ownerId: string
  /** Aborts when the connection is closed. */
  readonly closed: AbortSignal
}

/** What a long poll waits for. */
export interface WaitOptions {
  readonly topics: readonly string[]
  readonly waitMs: number
  check(): Promise<PollResult>
}

/**
 * Waits for an update.
 *
 * @returns false on timeout, or if the request has ended; pending updates then remain for the next request
 * @throws {ApiError} too-many-streams
 */
export type WaitForUpdate = (input: WaitOptions) => Promise<boolean>

/**
 * Handles a long poll. It ends early when the same client sends another, the connection closes, or the server stops.
 */
export type SingleLongPoll = <T>(client: LongPollClient, handle: (wait: WaitForUpdate) => Promise<T>) => Promise<T>

/** A shared abort reason, never shown to anyone. */
const ENDED = new DOMException('the long poll has ended', 'AbortError')

/** Creates the long-poll handler for one kind of client. @param capacity - maximum concurrent long polls */
export function createSingleLongPoll(
  { clock, wakeups, metrics, stopping }: Pick<Parts, 'clock' | 'wakeups' | 'metrics' | 'stopping'>,
  capacity: number,
): SingleLongPoll {
  const slots = createFairSlots({ capacity })
  const current = new Map<string, AbortController>()
  // One shared listener: a combined signal per request would cost as much as the request's queries.
  stopping.addEventListener('abort', () => {
    for (const request of current.values()) request.abort(ENDED)
  })

  async function wait(
    client: LongPollClient,
    ending: AbortController,
    { topics, waitMs, check }: WaitOptions,
  ): Promise<boolean> {
    const { signal } = ending
    const subscription = wakeups.subscribe(...topics)
    try {
      // Check once after subscribing, in case something changed since the client was authenticated.
      const first = await check()
      if (waitMs === 0 || first.hasUpdate) return first.hasUpdate && !signal.aborted
      const leave = slots.take({ groups: [client.ownerId], evict: () => ending.abort(ENDED) })
      if (leave === undefined) {
        throw new ApiError('too-many-streams', undefined, { headers: { 'retry-after': String(RETRY_AFTER_S) } })
      }
      metrics.waiting(1)
      try {
        const { hasUpdate } = await pollUntilUpdate(first, { clock, subscription, waitMs, signal, check })
        return hasUpdate && !signal.aborted
      } finally {
        leave()
        metrics.waiting(-1)
      }
    } finally {
      subscription.close()
    }
  }

  return async (client, handle) => {
    const ending = new AbortController()
    current.get(client.id)?.abort(ENDED)
    current.set(client.id, ending)
    if (client.closed.aborted || stopping.aborted) ending.abort(ENDED)
    else client.closed.addEventListener('abort', () => ending.abort(ENDED))
    try {
      return await handle((input) => wait(client, ending, input))
    } finally {
      if (current.get(client.id) === ending) current.delete(client.id)
    }
  }
}
