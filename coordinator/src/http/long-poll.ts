import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Subscription } from '../wakeups.ts'

/** The result of one check during a long poll. */
export interface PollResult {
  /** Whether there is something to respond with. */
  readonly hasUpdate: boolean
  /** Epoch ms at which a timeout will change the result; undefined if none will. */
  readonly nextEnd: number | undefined
}

/** The parameters of a long poll. */
export interface LongPoll<T extends PollResult> {
  readonly clock: Clock
  /** Must be opened before the first check, so that no notification is missed. */
  readonly subscription: Subscription
  readonly waitMs: number
  /** Ends the wait early. */
  readonly signal: AbortSignal
  check(): Promise<T>
}

/**
 * Checks again after each notification, until there is an update, the timeout expires or the signal aborts.
 *
 * @returns the last result
 */
export async function pollUntilUpdate<T extends PollResult>(first: T, poll: LongPoll<T>): Promise<T> {
  const { clock, signal } = poll
  const until = clock.monotonic() + poll.waitMs
  let seen = first
  while (!seen.hasUpdate && !signal.aborted && clock.monotonic() < until) {
    const untilEnd = seen.nextEnd === undefined ? Number.POSITIVE_INFINITY : seen.nextEnd - clock.now()
    const isTimeUp = await waitForNotice(poll, Math.max(1, Math.min(until - clock.monotonic(), untilEnd)))
    // The store may be closing. The client's next request gets any update.
    if (signal.aborted) break
    // Without a notification or a deadline nothing has changed, so skip the query. This matters with thousands of
    // machines.
    if (seen.nextEnd === undefined && isTimeUp) break
    seen = await poll.check()
  }
  return seen
}

/** A shared abort reason: creating an error with a stack trace costs more than the wait. */
const WAIT_OVER = new DOMException('the wait is over', 'AbortError')

/** @returns whether the timeout expired before a notification or abort */
async function waitForNotice({ clock, subscription, signal }: LongPoll<PollResult>, ms: number): Promise<boolean> {
  const waiting = new AbortController()
  const end = () => waiting.abort(WAIT_OVER)
  let isTimeUp = false
  signal.addEventListener('abort', end)
  clock.sleep(ms, waiting.signal).then(
    () => {
      isTimeUp = true
      end()
    },
    () => undefined,
  )
  await subscription.wait(waiting.signal)
  signal.removeEventListener('abort', end)
  end()
  return isTimeUp
}
