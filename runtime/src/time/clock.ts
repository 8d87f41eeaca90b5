import {
  parseTimeoutFactor,
  type Stretchable,
  stretched,
  TIMEOUT_FACTOR_VARIABLE,
} from '@muster/protocol/time/timeout-factor.ts'

/** The only way for programs to read the time or wait, so that tests can control it. */
export interface Clock extends Stretchable {
  /** Epoch milliseconds of the wall clock; may jump. */
  now(): number
  /** Monotonic milliseconds since an arbitrary start. Use it for durations. */
  monotonic(): number
  /**
   * Resolves after `ms` milliseconds.
   *
   * @param ms - 0 or more
   * @param signal - its abort rejects at once with `signal.reason`
   */
  sleep(ms: number, signal?: AbortSignal): Promise<void>
}

/** Maximum delay of a Node timer, 2^31 - 1 ms. Longer sleeps are split. */
const MAX_TIMER_MS = 2_147_483_647

/** The real system clock. */
export const systemClock: Clock = {
  now: () => Date.now(),
  // `performance` would load nine modules of Node for this number alone.
  monotonic: () => Number(process.hrtime.bigint()) / 1e6,
  async sleep(ms, signal) {
    signal?.throwIfAborted()
    let left = Math.max(0, ms)
    do {
      const piece = Math.min(left, MAX_TIMER_MS)
      await timer(piece, signal)
      left -= piece
    } while (left > 0)
  },
}

/** Applies the environment's timeout factor to the whole process. Only entry files call it. */
export function stretchSystemClock(environment: Readonly<Record<string, string | undefined>>): void {
  Object.assign(systemClock, { timeoutFactor: parseTimeoutFactor(environment[TIMEOUT_FACTOR_VARIABLE]) })
}

/**
 * Avoids `timers/promises`, which creates an expensive Error for each abort. Most waits are deadlines that get
 * canceled.
 */
function timer(ms: number, signal: AbortSignal | undefined): Promise<void> {
  return new Promise((resolve, reject) => {
    const onAbort = () => {
      clearTimeout(timeout)
      reject(signal?.reason)
    }
    const timeout = setTimeout(() => {
      signal?.removeEventListener('abort', onAbort)
      resolve()
    }, ms)
    signal?.addEventListener('abort', onAbort, { once: true })
  })
}

/** Internal abort reason of a canceled deadline. Callers never see it. */
const CANCELLED = new DOMException('the deadline was cancelled', 'AbortError')

/** A deadline that can be cancelled. */
export interface Deadline {
  /** Aborts at the deadline with a `TimeoutError`, or earlier with the parent. */
  readonly signal: AbortSignal
  /** Ends the wait; call it when the work is done. */
  cancel(): void
}

/**
 * Returns a signal that aborts after a timeout or with `parent`, whichever comes first. The timer is cleared in both cases,
 * so it does not keep the process alive. The clock's `timeoutFactor` stretches the timeout.
 */
export function timeoutSignal(clock: Clock, usualMs: number, parent?: AbortSignal): Deadline {
  return intervalSignal(clock, stretched(clock, usualMs), parent)
}

/** The same for a wait that normally runs out, such as the pause between two polls. It is never stretched. */
export function intervalSignal(clock: Clock, ms: number, parent?: AbortSignal): Deadline {
  const expired = new AbortController()
  const ended = new AbortController()
  const cancel = () => ended.abort(CANCELLED)
  if (parent?.aborted === true) cancel()
  else parent?.addEventListener('abort', cancel, { once: true })
  clock
    .sleep(ms, ended.signal)
    .then(
      () => expired.abort(new DOMException(`timed out after ${ms} ms`, 'TimeoutError')),
      () => undefined,
    )
    .finally(() => parent?.removeEventListener('abort', cancel))
  const signal = parent === undefined ? expired.signal : AbortSignal.any([expired.signal, parent])
  return { signal, cancel }
}
