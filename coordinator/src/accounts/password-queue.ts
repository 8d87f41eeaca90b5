import { availableParallelism } from 'node:os'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { createFairQueue } from '../fairness/fair-queue.ts'
import { slowDown } from '../http/errors/api-error.ts'
import type { PasswordHasher } from '../password.ts'

/** Maximum queued hashes per CPU. */
const WAITING_EACH = 64
const MAX_WAIT_MS = 15_000
const RETRY_AFTER_MS = 5000

/**
 * Returns the hasher for one client. One hash runs per CPU so that sign-ins cannot exhaust memory; the rest are queued
 * fairly by network and host.
 *
 * @param groups - see `SlotRequest`
 * @returns a hasher whose methods throw {ApiError} slow-down when the queue is full
 */
export type HasherFor = (groups: readonly string[]) => PasswordHasher

/** Wraps a hasher in a fair queue. */
export function createPasswordQueue(hasher: PasswordHasher, clock: Clock): HasherFor {
  const width = availableParallelism()
  const refusal = () => slowDown(RETRY_AFTER_MS, 'Too many sign-ins are in progress.')
  const turns = createFairQueue({
    clock,
    width,
    maxWaiting: WAITING_EACH * width,
    maxWaitMs: MAX_WAIT_MS,
    refusal,
  })
  return (groups) => ({
    hash: (password) => turns.run(groups, () => hasher.hash(password)),
    verify: (password, stored) => turns.run(groups, () => hasher.verify(password, stored)),
  })
}
