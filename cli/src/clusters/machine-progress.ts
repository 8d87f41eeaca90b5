import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatDuration } from '@muster/protocol/format/duration.ts'
import type { ClusterMachine } from '@muster/protocol/wire/clusters/cluster-status.ts'

type Machine = Pick<ClusterMachine, 'name' | 'state' | 'reason' | 'since'>

/** Maximum number of machines that get a line of their own. The counts cover the others. */
const MAX_MACHINES = 10

/** Formats a table to redraw, in which machines that are ready make way for the others. @param now - epoch milliseconds */
export function formatLiveMachines(machines: readonly Machine[], now: number): readonly string[] {
  const shown =
    machines.length <= MAX_MACHINES
      ? machines
      : machines.filter(({ state }) => state !== 'ready').slice(0, MAX_MACHINES)
  const widthOf = (key: 'name' | 'state') => Math.max(...shown.map((machine) => machine[key].length))
  const lines = shown.map(({ name, state, reason, since }) => {
    // The time comes from the gateway's clock, which may be ahead.
    const age = formatDuration(Math.max(0, now - Date.parse(since)))
    const details = state === 'ready' ? [state] : [state.padEnd(widthOf('state')), age.padStart(6), reason]
    return [name.padEnd(widthOf('name')), ...details].map((cell) => printable(cell)).join('  ')
  })
  const omitted = machines.length - shown.length
  return omitted > 0 && shown.length > 0 ? [...lines, `and ${omitted} more`] : lines
}

/** Formats lines for a log, which change only when their machine makes progress. */
export function formatLoggedMachines(machines: readonly Machine[]): readonly string[] {
  return machines
    .slice(0, MAX_MACHINES)
    .map(({ name, state, reason }) => printable(state === 'ready' ? `${name}: ready` : `${name}: ${state} (${reason})`))
}
