import type { Performed } from '../handlers/handler.ts'
import type { TargetMachine } from '../machine.ts'
import type { Trace } from './inventory.ts'

/** The changes that remove one trace of a resource from this machine. */
export interface Release {
  /** Undefined if there is nothing to do. */
  readonly perform?: (machine: TargetMachine) => Promise<Performed | undefined>
  /** Human-readable explanation of what is kept, and why. */
  readonly stays?: string
  /** Human-readable outcome, if it is something other than removal. */
  readonly note?: string
  /** See `Change.accountChanges`. */
  readonly accountChanges?: readonly string[]
  /** The trace that remains in the inventory. */
  readonly after?: Trace
}
