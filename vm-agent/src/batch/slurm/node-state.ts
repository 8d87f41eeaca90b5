/**
 * What a node's state means for Muster.
 * - `accepting`: Slurm schedules jobs on it, now or when their turn comes
 * - `paused`: it is out of service on purpose, and expected back
 * - `unusable`: it gets no more jobs unless somebody repairs it
 * - `unrecognized`: the state is not in the tables below, so nothing may be concluded from it
 */
export type NodeAvailability = 'accepting' | 'paused' | 'unusable' | 'unrecognized'

/**
 * Every state that `sinfo` prints, as its long name, short name and meaning. See `node_state_string` and
 * `node_state_string_compact` in `src/common/slurm_protocol_defs.c` of Slurm 24.11. `perfctrs` is from older releases.
 */
const STATES = [
  ['idle', 'idle', 'accepting'],
  ['mixed', 'mix', 'accepting'],
  ['allocated', 'alloc', 'accepting'],
  ['completing', 'comp', 'accepting'],
  ['planned', 'plnd', 'accepting'],
  ['reserved', 'resv', 'accepting'],
  ['blocked', 'block', 'accepting'],
  ['perfctrs', 'npc', 'accepting'],
  ['maint', 'maint', 'paused'],
  ['reboot', 'boot', 'paused'],
  ['reboot_issued', 'boot', 'paused'],
  ['cancel_reboot', 'canc_r', 'paused'],
  ['resume', 'resm', 'paused'],
  ['undrain', 'undrain', 'paused'],
  ['cloud', 'cloud', 'paused'],
  ['power_up', 'pow_up', 'paused'],
  ['powering_up', 'powering_up', 'paused'],
  ['power_down', 'pow_dn', 'paused'],
  ['powering_down', 'powring_dn', 'paused'],
  ['powered_down', 'powered_dn', 'paused'],
  ['draining', 'drng', 'unusable'],
  ['drained', 'drain', 'unusable'],
  ['failing', 'failg', 'unusable'],
  ['fail', 'fail', 'unusable'],
  ['down', 'down', 'unusable'],
  ['inval', 'inval', 'unusable'],
  ['future', 'futr', 'unusable'],
  ['unknown', 'unk', 'unusable'],
] as const

/** The meaning of each suffix, which overrides that of the state. `unchanged` leaves it as it is. */
const SUFFIXES: ReadonlyMap<string, NodeAvailability | 'unchanged'> = new Map([
  ['', 'unchanged'],
  ['+', 'unchanged'], // Some of its jobs are completing.
  ['-', 'unchanged'], // Backfill has planned a job on it.
  ['@', 'unchanged'], // It reboots once it is idle.
  ['!', 'unchanged'], // It powers down once it is idle.
  ['$', 'paused'], // It is reserved for maintenance.
  ['^', 'paused'], // It is rebooting.
  ['#', 'paused'], // It is powering up.
  ['%', 'paused'], // It is powering down.
  ['~', 'paused'], // It is powered down.
  ['*', 'unusable'], // It is not responding.
])

/** A parsed node state. */
export interface NodeState {
  /** The long name, without a suffix; undefined if it is not recognized. */
  readonly name: (typeof STATES)[number][0] | undefined
  readonly availability: NodeAvailability
  readonly isResponding: boolean
  /** Whether it accepts jobs, or would if it responded. */
  readonly isInService: boolean
}

/** Parses a state as `sinfo` prints it, in the short or the long form: `mix-`, `draining*`. */
export function parseNodeState(text: string): NodeState {
  const [, base, suffix = ''] = /^([a-z_]+)(.*)$/.exec(text.trim()) ?? []
  const [name, , ofName] = STATES.find(([long, short]) => base === long || base === short) ?? []
  const ofSuffix = SUFFIXES.get(suffix)
  const isResponding = suffix !== '*' && name !== 'unknown'
  if (ofName === undefined || ofSuffix === undefined)
    return { name, availability: 'unrecognized', isResponding, isInService: false }
  // A node is not expected to respond during maintenance or a reboot.
  const availability = ofSuffix === 'unchanged' || ofName === 'paused' ? ofName : ofSuffix
  return { name, availability, isResponding, isInService: ofName === 'accepting' && availability !== 'paused' }
}
