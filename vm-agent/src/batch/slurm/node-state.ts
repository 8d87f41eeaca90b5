import { DRAIN_REASON } from '@muster/contexts/plugins/slurm/layout.ts'
import { UNREACHABLE_FROM_HEAD } from '../worker-probes.ts'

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
 * `node_state_string_compact` in `src/common/slurm_protocol_defs.c` of Slurm 22.05 to 26.05.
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
  ['external', 'ext', 'paused'],
  ['dynamic_future', 'dynamic_future', 'paused'],
  ['dynamic_norm', 'dynamic_norm', 'paused'],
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
  ['%', 'unusable'], // It is powering down.
  ['~', 'unusable'], // It is powered down.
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

/**
 * How the reasons begin with which Slurm or Muster takes a node out of service. Slurm's are from the callers of
 * `drain_nodes`, `set_node_down`, `set_node_reason` and `stepd_drain_node`. Those of a node in the state `inval` are left out.
 */
const AUTOMATIC_REASONS = [
  'Not responding',
  'Node unexpectedly rebooted',
  'reboot timed out',
  'ResumeTimeout reached',
  'Prolog error',
  'Epilog error',
  'Prolog/Epilog failure',
  'Job env setup error',
  'Duplicate jobid',
  'batch job complete failure',
  'Kill task failed',
  'Job not running',
  'SlurmdSpoolDir is full',
  'switch_g_job_postfini failed',
  DRAIN_REASON,
  UNREACHABLE_FROM_HEAD,
  'deleted by Muster',
  'replaced by Muster',
  'its cluster was deleted',
]

/** Whether an administrator has had Slurm power a node down. In a cloud, that means deleting its machine. */
export function isPoweredDown(state: string): boolean {
  return /[%~]$/.test(state)
}

/** Whether an administrator has taken a node out of service, or its state is not recognized. Muster leaves it alone. */
export function isCordoned({ state, reason }: { readonly state: string; readonly reason: string }): boolean {
  const { name = '', availability } = parseNodeState(state)
  if (availability !== 'unusable') return availability !== 'accepting'
  if (isPoweredDown(state)) return false
  const hasOwnReason = !['', 'none'].includes(reason) && !AUTOMATIC_REASONS.some((start) => reason.startsWith(start))
  return hasOwnReason && ['draining', 'drained', 'failing', 'fail', 'down'].includes(name)
}
