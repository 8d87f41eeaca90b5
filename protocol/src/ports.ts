/** An injected source of secure random bytes: the runtime's `Random`, or `crypto.getRandomValues` in a browser. */
export interface RandomBytes {
  bytes(length: number): Uint8Array
}

/** An injected clock for polling: the runtime's `Clock`, or a browser equivalent. */
export interface PollClock {
  /** Monotonic time in milliseconds. */
  monotonic(): number
  /** Rejects with `signal.reason` when aborted. */
  sleep(ms: number, signal?: AbortSignal): Promise<void>
}
