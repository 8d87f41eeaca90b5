import { ConsoleError } from '@muster/clusters/operations/console-error.ts'
import { MAX_CLOCK_SKEW_MS } from '@muster/mesh/trust/membership.ts'
import type { Statement } from '@muster/protocol/orders/statement.ts'
import { type ConsoleQuestion, MAX_QUESTION_LIFE_MS } from '@muster/protocol/wire/consoles.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'

/** Refuses a question that was kept back, is valid for too long, or is replayed. @throws {ConsoleError} expired */
export type RequireFresh = (question: Statement<ConsoleQuestion>) => void

/** The coordinator passes a question on again until it has the answer, for ten seconds. */
const REPEAT_MS = 15_000
const MAX_REMEMBERED = 10_000

/**
 * Allows for clocks that differ, and so remembers each question for as long as it is valid. A restart forgets them: a replay then
 * costs one look at the cloud, and its answer is sealed to the owner like the first.
 */
export function createFreshQuestions(clock: Pick<Clock, 'now' | 'monotonic'>): RequireFresh {
  const seen = new Map<string, { readonly firstAt: number; readonly validUntil: number }>()
  return ({ by, value: { cluster, machine, expiresAt } }) => {
    const now = clock.now()
    const validUntil = Date.parse(expiresAt) + MAX_CLOCK_SKEW_MS
    if (!(now < validUntil && validUntil - now <= MAX_QUESTION_LIFE_MS + 2 * MAX_CLOCK_SKEW_MS)) {
      throw new ConsoleError('expired', `The question is not valid now: at the agent it is ${isoTime(now)}`, {
        hint: 'Try again. If the time differs from yours, set the clock that is wrong.',
      })
    }
    for (const [key, one] of seen) if (one.validUntil <= now || seen.size > MAX_REMEMBERED) seen.delete(key)
    const key = [by, cluster, machine.service, machine.cloud, machine.slot, machine.generation, validUntil].join(' ')
    const { firstAt = clock.monotonic() } = seen.get(key) ?? {}
    seen.set(key, { firstAt, validUntil })
    if (clock.monotonic() - firstAt > REPEAT_MS) {
      throw new ConsoleError('expired', 'The agent has already answered this question', { hint: 'Try again.' })
    }
  }
}
