import { printable } from '@muster/protocol/encoding/printable.ts'
import type { AssignmentRecord, ContextOutcome } from './assignment-state.ts'

/** Human-readable status of an assignment. Contains no secrets. */
export interface AssignmentView {
  readonly context: string
  /** Undefined unless the machine is draining. */
  readonly draining: string | undefined
}

/** Formats an assignment for the console and `status`; undefined if there is none. */
export function assignmentViewOf(record: AssignmentRecord | undefined): AssignmentView | undefined {
  if (record === undefined) return undefined
  const { context, isDraining } = record.assignment
  return {
    context:
      context === undefined
        ? 'no context'
        : `${printable(context.name)}, version ${context.version}: ${OUTCOMES[record.outcome?.phase ?? 'none']}`,
    draining: isDraining ? 'not accepting new work: drained by its owner, or about to be deleted' : undefined,
  }
}

const OUTCOMES: Readonly<Record<ContextOutcome['phase'] | 'none', string>> = {
  none: 'not applied yet',
  begun: 'being applied',
  waiting: 'waiting for its cluster',
  configured: 'applied',
  partial: 'PARTLY APPLIED; will retry',
  failed: 'NOT APPLIED; will retry',
  'given-up': 'NOT APPLIED; waiting for a new version',
}
