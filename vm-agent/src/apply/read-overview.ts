import type { Plan } from '@muster/contexts/plan/plan.ts'
import type { Change } from '@muster/contexts/resources/change.ts'
import { formatOverview } from '@muster/contexts/review/plan-overview.ts'
import type { ContextReference } from '@muster/protocol/wire/machines/machines.ts'
import type { Prompt } from '@muster/protocol/wire/orders/order-messages.ts'
import type { ApplyDeps } from './apply-report.ts'
import { unlessNoContext } from './state/applied-contexts.ts'
import { readApplyStatus } from './state/apply-status.ts'

interface PreviewedPlan {
  readonly plan: Plan
  readonly changes: readonly Change[]
  readonly prompts: readonly Prompt[]
}

/** Returns the sentences that a plan begins with. @throws {ApplyError} not-permitted */
export async function readOverview(
  { stateDirectory }: ApplyDeps,
  context: ContextReference,
  { plan, changes, prompts }: PreviewedPlan,
): Promise<readonly string[]> {
  const { context: present } = await readApplyStatus(stateDirectory)
  const reruns = prompts.filter(({ kind }) => kind === 'rerun').length
  return formatOverview(plan.resources, { present, next: unlessNoContext(context), changes, reruns })
}
