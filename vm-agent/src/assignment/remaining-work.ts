import type { ApplyGate } from '../apply/apply-gate.ts'

/** Work that must finish before a machine may be deleted, such as an apply or batch jobs. */
export interface RemainingWork {
  isPending(): boolean
  /** Checks the machine again now, for work that can reappear. `isPending` has the result. */
  recheck?(signal: AbortSignal): Promise<void>
  /** Why the work was given up, if it was. */
  problem?(): string | undefined
  /** Calls the listener when `isPending` may have changed. @returns a function that unsubscribes */
  onChange(listener: () => void): () => void
}

/** Treats this agent's running applies as remaining work. */
export function workOfApplies(gate: Pick<ApplyGate, 'isApplying' | 'onChange'>): RemainingWork {
  return { isPending: gate.isApplying, onChange: gate.onChange }
}

/**
 * Repeats the checks of a machine that seems to have no work left. Call it just before each report that the machine has
 * drained, because that report makes the cloud agent delete it.
 */
export async function recheckWork(work: readonly RemainingWork[], signal: AbortSignal): Promise<void> {
  for (const one of work) await one.recheck?.(signal)
}
