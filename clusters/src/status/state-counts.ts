import { STATES, type State, type StateCounts } from '@muster/protocol/wire/clusters/status.ts'

/** The states in display order: ready first, then in lifecycle order. */
export const DISPLAY_ORDER: readonly State[] = ['ready', ...STATES.filter((state) => state !== 'ready')]

/** Counts machines by state. */
export function countStates(machines: readonly { readonly state: State }[]): StateCounts {
  const counts: StateCounts = {}
  for (const { state } of machines) counts[state] = (counts[state] ?? 0) + 1
  return counts
}

/** Adds up counts, for example those of one service in all clouds. */
export function sumCounts(parts: readonly { readonly counts: StateCounts }[]): StateCounts {
  const sums = STATES.map((state) => [state, parts.reduce((sum, { counts }) => sum + (counts[state] ?? 0), 0)] as const)
  return Object.fromEntries(sums.filter(([, sum]) => sum > 0))
}

/** Formats counts as `3 ready, 1 failed`. Returns an empty string if there are no machines. */
export function formatCounts(counts: StateCounts): string {
  return DISPLAY_ORDER.flatMap((state) => (counts[state] === undefined ? [] : `${counts[state]} ${state}`)).join(', ')
}
