import { printable } from '@muster/protocol/encoding/printable.ts'
import type { EntryNotice } from '@muster/protocol/wire/entry-notices.ts'
import type { AssignmentRecord, ContextOutcome } from './assignment-state.ts'

/** An assignment for people; no secrets. */
export interface AssignmentWords {
  readonly context: string
  /** About that context. */
  readonly notice: EntryNotice | undefined
  /** Undefined while the machine takes work. */
  readonly draining: string | undefined
}

/** Undefined for a machine without an assignment. */
export function assignmentWords(record: AssignmentRecord | undefined): AssignmentWords | undefined {
  if (record === undefined) return undefined
  const { context, notice, isDraining } = record.assignment
  return {
    context:
      context === undefined
        ? 'no context'
        : `${printable(context.name)}, version ${context.version}: ${OUTCOMES[record.outcome?.phase ?? 'none']}`,
    notice,
    draining: isDraining ? 'it takes no more work: its owner has drained it, or it is to be deleted' : undefined,
  }
}

const OUTCOMES: Readonly<Record<ContextOutcome['phase'] | 'none', string>> = {
  none: 'not applied yet',
  begun: 'being applied',
  waiting: 'waiting for its cluster',
  configured: 'applied',
  failed: 'NOT APPLIED; it is tried again',
  'given-up': 'NOT APPLIED; only another version is tried',
}
