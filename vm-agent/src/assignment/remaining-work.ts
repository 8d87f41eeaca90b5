import type { ApplyGate } from '../apply/apply-gate.ts'

/** Work that must finish before a machine may be deleted, such as an apply or batch jobs. */
export interface RemainingWork {
  isPending(): boolean
  /** Why the work was given up, if it was. */
  problem?(): string | undefined
  /** Calls the listener when `isPending` may have changed. @returns a function that unsubscribes */
  onChange(listener: () => void): () => void
}

/** Treats this agent's running applies as remaining work. */
export function workOfApplies(gate: Pick<ApplyGate, 'isApplying' | 'onChange'>): RemainingWork {
  return { isPending: gate.isApplying, onChange: gate.onChange }
}
