import type { Clock } from '@muster/runtime/time/clock.ts'
import { createFairQueue, type FairQueue } from '../../fairness/fair-queue.ts'
import type { CreateId } from '../../ids.ts'
import type { Limit, SharedLimit } from '../../limits.ts'
import type { Repositories } from '../../store/repositories.ts'
import type { Store } from '../../store/store.ts'
import { ApiError, slowDown } from '../errors/api-error.ts'

/**
 * A rate limit for a single party, such as an account or one login at one host. Requests over the limit are rejected.
 */
export interface Bucket {
  readonly name: string
  readonly limit: Limit
  /** The error message. @default a general note on protecting passwords, PINs and codes */
  readonly reason?: string
}

/**
 * A rate limit shared by many parties. Requests over the limit are queued rather than rejected, so no one is locked out
 * by others.
 */
export interface SharedBucket {
  readonly name: string
  readonly limit: SharedLimit
}

/** Rate limits. Attempts are counted in the store, so a restart does not reset them. */
export interface RateLimits {
  /** Checks the buckets; call it within a transaction. @throws {ApiError} slow-down if a bucket is full */
  check(tx: Repositories, buckets: readonly Bucket[]): Promise<void>
  /** Counts one attempt in each bucket. @returns an id for undoing it with `takeBack` */
  count(tx: Repositories, buckets: readonly Named[]): Promise<string>
  takeBack(tx: Repositories, buckets: readonly Named[], id: string): Promise<void>
  /**
   * Queues the caller if a shared limit is exceeded; the least recently served networks and hosts go first. Known
   * clients can skip this. Never call it within a transaction.
   *
   * @param groups - see `SlotRequest`
   * @throws {ApiError} slow-down if the queue is full
   */
  slow(buckets: readonly SharedBucket[], groups: readonly string[]): Promise<void>
  /** Counts one attempt in each bucket, then waits like `slow`. A rejected attempt is not counted. */
  pass(buckets: readonly SharedBucket[], groups: readonly string[]): Promise<void>
  /** Waits in the named queue, for limits that are counted elsewhere. */
  takeTurn(name: string, limit: SharedLimit, groups: readonly string[]): Promise<void>
}

type Named = Pick<Bucket, 'name'>

/** Maximum time in a queue; shorter than the timeouts of clients and proxies. */
const MAX_WAIT_MS = 25_000

/** The rate limiter's dependencies. */
export interface RateLimitDeps {
  readonly clock: Clock
  readonly ids: CreateId
  readonly store: Store
  /** Ends all waits. */
  readonly stopping: AbortSignal
}

/** Creates the rate limiter. */
export function createRateLimits({ clock, ids, store, stopping }: RateLimitDeps): RateLimits {
  const lanes = new Map<string, { readonly turns: FairQueue; users: number }>()

  async function takeTurn(name: string, { turnMs }: SharedLimit, groups: readonly string[]): Promise<void> {
    const lane = lanes.get(name) ?? { turns: createLane(clock, turnMs), users: 0 }
    lanes.set(name, lane)
    lane.users += 1
    try {
      await lane.turns.run(groups, () => clock.sleep(turnMs, stopping))
    } catch (error) {
      throw stopping.aborted ? new ApiError('unavailable') : error
    } finally {
      lane.users -= 1
      if (lane.users === 0) lanes.delete(name)
    }
  }

  async function count(tx: Repositories, buckets: readonly Named[]): Promise<string> {
    const id = ids('req')
    for (const { name } of buckets) await tx.tries.add(name, id, clock.now())
    return id
  }

  async function takeBack(tx: Repositories, buckets: readonly Named[], id: string): Promise<void> {
    for (const { name } of buckets) await tx.tries.remove(name, id)
  }

  async function slow(buckets: readonly SharedBucket[], groups: readonly string[]): Promise<void> {
    const now = clock.now()
    for (const { name, limit } of buckets) {
      const tries = await store.read.tries.between(name, now - limit.windowMs, now, limit.count + 1)
      if (tries.length > limit.count) await takeTurn(name, limit, groups)
    }
  }

  return {
    count,
    takeBack,
    slow,
    takeTurn,
    async check(tx, buckets) {
      await tx.tries.lock()
      const now = clock.now()
      for (const { name, limit, reason } of buckets) {
        const tries = await tx.tries.between(name, now - limit.windowMs, now, limit.count)
        const oldest = tries[0]
        if (tries.length >= limit.count && oldest !== undefined) throw slowDown(oldest + limit.windowMs - now, reason)
      }
    },
    async pass(buckets, groups) {
      const id = await store.write((tx) => count(tx, buckets))
      try {
        await slow(buckets, groups)
      } catch (error) {
        await store.write((tx) => takeBack(tx, buckets, id))
        throw error
      }
    },
  }
}

/** Creates a queue that admits one request every `turnMs`, sized so that no wait exceeds the maximum. */
function createLane(clock: Clock, turnMs: number): FairQueue {
  const maxWaiting = Math.max(1, Math.floor(MAX_WAIT_MS / turnMs) - 1)
  return createFairQueue({
    clock,
    width: 1,
    maxWaiting,
    maxWaitMs: MAX_WAIT_MS,
    refusal: () => slowDown(MAX_WAIT_MS),
  })
}
