/**
 * What a slot's state means for Muster. `free` and `busy` slots accept jobs, and `closed` ones do not. Nothing may be
 * concluded from an `unrecognized` state.
 */
export type SlotUse = 'free' | 'busy' | 'closed' | 'unrecognized'

/** Every value of a slot's `State` attribute. See `condor_state.h` in HTCondor's source. */
const STATES: ReadonlyMap<string, SlotUse> = new Map([
  ['Unclaimed', 'free'],
  ['Backfill', 'free'],
  ['Matched', 'busy'],
  ['Claimed', 'busy'],
  ['Preempting', 'busy'],
  ['None', 'closed'],
  ['Owner', 'closed'],
  ['Drained', 'closed'],
  ['Shutdown', 'closed'],
  ['Delete', 'closed'],
])

/** Parses a slot's `State` attribute. */
export function parseSlotState(state: string): SlotUse {
  return STATES.get(state) ?? 'unrecognized'
}

/** Whether HTCondor schedules jobs on a slot with this `State` attribute. */
export function acceptsJobs(state: string): boolean {
  const use = parseSlotState(state)
  return use === 'free' || use === 'busy'
}

/** Explains why Muster leaves a machine with such a slot alone. Undefined if it does not. */
export function whyCordoned(state: string): string | undefined {
  if (state === 'Drained') return 'it was drained with condor_drain'
  return parseSlotState(state) === 'unrecognized' ? `its slots are in the unrecognized state "${state}"` : undefined
}
