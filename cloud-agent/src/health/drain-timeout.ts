import { formatDuration } from '@muster/protocol/format/duration.ts'
import type { ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import { drainTimeoutMs } from '../assignments/service-assignment.ts'
import type { InstanceRecord } from '../lifecycle/instance-record.ts'

/** A draining machine that has not polled for this long is assumed to be dead and is deleted. */
export const DRAIN_HEARTBEAT_TIMEOUT_MS = 10 * 60_000

/** Inputs of `whyDrainTimedOut`. Times are epoch milliseconds. */
export interface DrainInputs {
  /** Undefined if the service's settings are no longer known. */
  readonly service: Pick<ClusterService, 'drainSeconds'> | undefined
  /** When the machine last polled, or undefined if it has not polled since the agent started. */
  readonly lastSeenAt: number | undefined
  /** When the agent started. The agent has no record of polls before that time. */
  readonly agentStartedAt: number
  /** Whether there is current evidence of a job or a login, which the queue can have for an unreachable machine. */
  readonly isInUse: boolean
  readonly now: number
}

/** Returns a message if a machine's drain has timed out, or undefined if it may continue. */
export function whyDrainTimedOut(
  record: InstanceRecord,
  { service, lastSeenAt = 0, agentStartedAt, isInUse, now }: DrainInputs,
): string | undefined {
  const { phase, since } = record
  if (phase !== 'draining') return undefined
  const timeoutMs = drainTimeoutMs(record, service)
  if (now - since >= timeoutMs) {
    return `it did not finish draining within ${formatDuration(timeoutMs)}; raise the service's "drainSeconds" to allow more time`
  }
  const isUnreachable = now - Math.max(since, lastSeenAt, agentStartedAt) >= DRAIN_HEARTBEAT_TIMEOUT_MS
  return isUnreachable && !isInUse
    ? `it was unreachable for ${formatDuration(DRAIN_HEARTBEAT_TIMEOUT_MS)} while draining`
    : undefined
}
