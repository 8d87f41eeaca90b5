import type { Planned, WireChange } from '@muster/protocol/wire/order-messages.ts'
import { arrangePlan, type PlanGroup } from './plan-groups.ts'

/** A machine's plan for a context: its changes, and what it found in the text. */
export type MachinePlan = Pick<Planned, 'changes' | 'total' | 'diagnostics'>

const HEADINGS: Readonly<Record<WireChange['action'], string>> = {
  create: 'Create',
  update: 'Change',
  remove: 'Remove',
  run: 'Run',
}

/**
 * The plan of a machine, by what happens.
 *
 * @param programs - full texts of scripts and commands, by address
 */
export function groupChanges(
  changes: readonly WireChange[],
  programs: ReadonlyMap<string, string> = new Map(),
): readonly PlanGroup[] {
  const items = changes.map(({ action, address, summary, undo }) => ({
    address: `${action} ${address}`,
    text: summary,
    undo,
    program: programs.get(address),
    heading: HEADINGS[action],
    isRun: action === 'run',
  }))
  return arrangePlan(items, Object.values(HEADINGS))
}
