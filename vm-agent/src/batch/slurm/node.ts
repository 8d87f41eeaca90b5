import type { DrainDeps } from '../batch-system.ts'
import { isPoweredDown, parseNodeState } from './node-state.ts'

/** A worker as listed by `sinfo`. */
export interface SlurmNode {
  /** `idle`, `draining`, `drained`, `allocated`, `inval` and others, possibly with a suffix character. */
  readonly state: string
  /** Whether any of its CPUs are allocated. */
  readonly isBusy: boolean
  /** Why it is drained or down; `none` otherwise. */
  readonly reason: string
}

/** Gets one node from the head. @returns undefined if the head does not know it; null if the request fails */
export async function readNode(
  run: DrainDeps['run'],
  name: string,
  signal: AbortSignal,
): Promise<SlurmNode | undefined | null> {
  const text = await run(['sinfo', '--noheader', '--Node', `--nodes=${name}`, '--format=%T %C %E'], signal)
  if (text === undefined) return null
  // Slurm's tools may print warnings first.
  const [, state, allocated, reason = ''] = /^(\S+) (\d+)\/\d+\/\d+\/\d+ ?(.*)$/m.exec(text) ?? []
  return state === undefined ? undefined : { state, isBusy: allocated !== '0', reason }
}

/**
 * Whether a node is drained because its slurmd has registered it that way. Any other drain has a reason, or a suffix as for
 * `POWER_DOWN_ASAP`.
 */
export function isRegisteredDrained({ state, reason }: SlurmNode): boolean {
  return state === 'drained' && (reason === 'none' || reason === '')
}

function describeState(state: string): string {
  const { name, availability, isResponding } = parseNodeState(state)
  if (availability === 'unrecognized') return `in the unrecognized state "${state}"`
  if (isPoweredDown(state)) return 'powered down, so its machine will be deleted'
  if (name === 'draining' || name === 'drained') return 'drained'
  if (name === 'down') return 'down'
  if (name === 'inval') return 'invalid'
  return isResponding ? `in the state ${state}` : 'not responding'
}

/** Explains why a node gets no jobs. Takes the short or the long form of its state. */
export function formatNodeState({ state, reason }: Pick<SlurmNode, 'state' | 'reason'>): string {
  return `the Slurm node is ${describeState(state)}${reason === 'none' || reason === '' ? '' : `: ${reason}`}`
}
