import { setImmediate } from 'node:timers/promises'

/** Lets pending I/O run between the steps of a long computation. No time has to pass, so it needs no clock. */
export function yieldToEventLoop(): Promise<void> {
  return setImmediate()
}
