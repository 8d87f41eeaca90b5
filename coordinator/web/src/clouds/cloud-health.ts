import type { Cloud } from '@muster/protocol/wire/cloud-agents.ts'

/**
 * `ready` machines can be started there · `problem` its agent answers, and something is in its way · `off` its owner has
 * switched it off · `silent` its agent does not answer · `no-agent` none has enrolled
 */
export type CloudHealth = 'ready' | 'trouble' | 'off' | 'silent' | 'no-agent'

/** How a cloud is, by what matters most: the words of an agent that is silent are old. */
export function healthOf({ isEnabled, isEnrolled, isOnline, report }: Omit<Cloud, 'id'>): CloudHealth {
  if (!isEnrolled) return 'no-agent'
  if (!isOnline) return 'silent'
  if (!isEnabled) return 'off'
  return report !== undefined && report.problems.length > 0 ? 'trouble' : 'ready'
}
