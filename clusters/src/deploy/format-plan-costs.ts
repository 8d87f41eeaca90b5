import type { HourlyCost } from '../costs/cost-ceiling.ts'
import { formatHourlyCost } from '../costs/format-costs.ts'
import { formatVolumeCost } from '../costs/volume-costs.ts'
import type { DisplaySetting } from '../definition/format-definition.ts'
import type { DeploymentDraft } from './deploy-cluster.ts'

/** Formats what a deployment costs, for the CLI, the plan page and the form. A cost that changes reads `old → new`. */
export function formatPlanCosts({
  plan,
  costsBefore,
}: Pick<DeploymentDraft, 'plan' | 'costsBefore'>): readonly DisplaySetting[] {
  const before = costsBefore ?? plan
  return [
    { label: 'Cost now', value: formatChange(before, plan) },
    { label: 'Cost at most', value: formatChange(before.ceiling, plan.ceiling) },
    ...(plan.volumes === undefined ? [] : [{ label: 'Storage', value: formatVolumeCost(plan.volumes) }]),
    ...(plan.budget === undefined ? [] : [{ label: 'Budget', value: plan.budget }]),
  ]
}

function formatChange(before: HourlyCost | undefined, after: HourlyCost | undefined): string {
  const [old, next] = [formatHourlyCost(before), formatHourlyCost(after)]
  return old === next ? next : `${old} → ${next}`
}
