import { budgetLevel, formatBudgetStatusWithUsage } from '@muster/clusters/costs/budget.ts'
import { formatTime } from '@muster/protocol/format/time.ts'
import { DAY_MS } from '@muster/protocol/time/units.ts'
import type { Cloud } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { ClusterOverview } from '@muster/protocol/wire/clusters/overview.ts'
import type { Machine } from '@muster/protocol/wire/machines/machines.ts'
import { healthOf } from '../clouds/cloud-health.ts'
import { needsAttention } from '../machines/machine-state.tsx'

/** Something that its owner should look at. */
export interface AttentionItem {
  readonly to: '/clusters/$id' | '/clouds/$id' | '/machines/$id'
  readonly id: string
  readonly name: string
  readonly text: string
  /** Whether something has stopped working. Otherwise it is a warning. */
  readonly isCritical: boolean
}

/** How long before a cluster's end date it needs attention. */
const END_WARNING_MS = 3 * DAY_MS

/** Lists a cluster's problems, a budget that is running out, and an end date that is near. @param now - epoch ms */
export function clusterAttention(
  { clusterId, name, status, isActive, jobs, spending: { budget } }: ClusterOverview,
  now: number,
): readonly AttentionItem[] {
  const items: AttentionItem[] = []
  const add = (text: string, isCritical = false) =>
    items.push({ to: '/clusters/$id', id: clusterId, name, text, isCritical })
  const { state, reason, counts, end } = status
  // A head that is up but whose queue does not respond only degrades its cluster, although no job can start.
  const isQueueDown = state === 'degraded' && jobs?.staleSince !== undefined
  const isDown = state === 'failed' || state === 'unreachable' || isQueueDown
  const hasStuckDeletion = state === 'deleting' && counts.failed !== undefined
  if (isDown || hasStuckDeletion || state === 'degraded' || (state === 'stopped' && isActive)) add(reason, isDown)
  if (budget !== undefined && budgetLevel(budget.limit, budget.used) !== 'open') {
    add(formatBudgetStatusWithUsage(budget.limit, budget.used, now))
  }
  if (end !== undefined && Date.parse(end.at) - now < END_WARNING_MS)
    add(`its end date is ${formatTime(end.at)}. ${end.outcome}`)
  return items
}

/** Reports a cloud whose agent is offline or has problems. */
export function cloudAttention(cloud: Cloud): readonly AttentionItem[] {
  const health = healthOf(cloud)
  if (!cloud.isEnabled || (health !== 'silent' && health !== 'problem')) return []
  const text = health === 'silent' ? 'its cloud agent is offline' : 'its cloud agent reports a problem'
  return [{ to: '/clouds/$id', id: cloud.id, name: cloud.name, text, isCritical: false }]
}

/** Reports a paired machine whose context is not fully applied. */
export function machineAttention(machine: Machine): readonly AttentionItem[] {
  const { id, name, status } = machine
  const text = 'its context is not fully applied'
  return needsAttention(machine) ? [{ to: '/machines/$id', id, name, text, isCritical: status.state === 'failed' }] : []
}
