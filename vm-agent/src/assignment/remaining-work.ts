import type { ApplyGate } from '../apply/apply-gate.ts'

/** Work that must finish before a machine may be deleted, such as an apply, batch jobs or a final backup. */
export interface RemainingWork {
  isLeft(): boolean
  /** Calls the listener when `isLeft` may have changed. @returns a function that unsubscribes */
  onChange(listener: () => void): () => void
}

/** Treats this agent's running applies as remaining work. */
export function workOfApplies(gate: Pick<ApplyGate, 'isApplying' | 'onChange'>): RemainingWork {
  return { isLeft: gate.isApplying, onChange: gate.onChange }
}
