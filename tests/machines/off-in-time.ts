import { systemClock } from '@muster/runtime/time/clock.ts'
import type { SerialConsole } from './serial-console.ts'

/** A machine that is shutting down. */
export interface StoppingMachine {
  readonly name: string
  readonly console: SerialConsole
  /** Resolves when it is off. */
  readonly ended: Promise<unknown>
  readonly limitMs: number
  /** Forces the machine off. */
  cutPower(): Promise<void>
}

/** Waits until a machine is off, and cuts the power on timeout. @throws on timeout, with the tail of the console */
export async function offInTime({ name, console, ended, limitMs, cutPower }: StoppingMachine): Promise<void> {
  const over = new AbortController()
  const tooLate = systemClock.sleep(limitMs, over.signal).then(
    () => true,
    () => false,
  )
  const isLate = await Promise.race([ended.then(() => false), tooLate])
  over.abort()
  if (!isLate) return
  await cutPower()
  throw new Error(`${name} did not shut down within ${limitMs / 1000} s:\n${console.text().slice(-3_000)}`)
}
