import type { Planned, WireChange } from '@muster/protocol/wire/orders/order-messages.ts'
import { arrangePlan, type PlanGroup } from './plan-groups.ts'

/** A machine's plan for a context: its changes and diagnostics. */
export type MachinePlan = Pick<Planned, 'overview' | 'changes' | 'total' | 'diagnostics' | 'remains' | 'prompts'>

const HEADINGS: Readonly<Record<WireChange['action'], string>> = {
  create: 'Create',
  update: 'Change',
  remove: 'Remove',
  run: 'Run',
  check: 'Health checks',
}

/**
 * Groups a machine's planned changes by action.
 *
 * @param programs - full text of scripts and commands, keyed by address
 */
export function groupChanges(
  changes: readonly WireChange[],
  programs: ReadonlyMap<string, string> = new Map(),
): readonly PlanGroup[] {
  const items = changes.map(({ action, address, summary, notes, undo }) => ({
    address: `${action} ${address}`,
    text: summary,
    notes,
    undo,
    program: programs.get(address),
    heading: HEADINGS[action],
    isRun: action === 'run' || (action === 'check' && summary.endsWith(' as root')),
  }))
  return arrangePlan(items, Object.values(HEADINGS))
}
