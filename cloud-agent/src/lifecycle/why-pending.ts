import type { AgentState } from './agent-state.ts'
import { type Backoffs, backoffOf } from './backoffs.ts'
import type { InstanceRecord } from './instance-record.ts'
import { type CloudLimits, whyOverLimit } from './limits.ts'
import { toLaunchKey, type Usage } from './usage.ts'

/**
 * Explains why a pending record cannot launch now: an alarm, a backoff or a limit. Returns undefined if nothing blocks
 * it.
 *
 * @param usage - usage of all records
 */
export function whyPending(
  { alarm, backoffs }: Pick<AgentState, 'alarm' | 'backoffs'>,
  usage: Usage,
  pending: InstanceRecord,
  { limits, now }: { readonly limits: CloudLimits; readonly now: number },
): string | undefined {
  const isExempt = alarm?.isGuestsOnly === true && limits.userOf(pending.cluster).isGuest !== true
  if (alarm !== undefined && !isExempt) return `launches are suspended by an alarm: ${alarm.reason}`
  const record = withSpotFallback(pending, backoffs, usage, now)
  const backoff = backoffOf(backoffs, toLaunchKey(record), usage.inFlightScopes, now)
  return backoff === undefined ? whyOverLimit(limits, usage, record) : `${backoff.code}: ${backoff.message}`
}

/** Switches a `spot-first` record to on-demand while spot launches are in backoff. */
export function withSpotFallback(
  record: InstanceRecord,
  backoffs: Backoffs,
  { inFlightScopes }: Usage,
  now: number,
): InstanceRecord {
  if (record.capacityType !== 'spot-first') return record
  const backoff = backoffOf(backoffs, toLaunchKey(record), inFlightScopes, now)
  return backoff?.scope.startsWith('spot ') === true ? { ...record, capacityType: 'on-demand' } : record
}
