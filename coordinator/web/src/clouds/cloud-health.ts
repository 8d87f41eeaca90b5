import type { Cloud } from '@muster/protocol/wire/clusters/cloud-agents.ts'

/**
 * Health of a cloud.
 * - `ready`: machines can be launched
 * - `problem`: the agent is online but reports problems
 * - `off`: disabled by its owner
 * - `silent`: the agent is offline
 * - `no-agent`: no agent has enrolled
 */
export type CloudHealth = 'ready' | 'problem' | 'off' | 'silent' | 'no-agent'

/**
 * Returns a cloud's most significant condition. Offline takes precedence, because an offline agent's report is stale.
 */
export function healthOf({ isEnabled, isEnrolled, isOnline, report }: Omit<Cloud, 'id'>): CloudHealth {
  if (!isEnrolled) return 'no-agent'
  if (!isOnline) return 'silent'
  if (!isEnabled) return 'off'
  return report !== undefined && report.problems.length > 0 ? 'problem' : 'ready'
}
