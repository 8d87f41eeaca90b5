import { Text } from '@mantine/core'
import type { Plan } from '@muster/contexts/plan/plan.ts'
import { useMemo } from 'react'
import { groupPlan } from './plan-groups.ts'
import { PlanView } from './plan-view.tsx'

interface ContextPlanViewProps {
  /** Undefined while the text is empty or has errors. */
  readonly plan: Plan | undefined
  /** Jumps to the line that defines a resource. */
  readonly onLine?: (line: number) => void
}

/** Previews what a context does to a machine. */
export function ContextPlanView({ plan, onLine }: ContextPlanViewProps) {
  const groups = useMemo(() => groupPlan(plan?.resources ?? []), [plan])
  if (plan === undefined) {
    return <Text c="dimmed">The plan appears here once the context has content and no errors.</Text>
  }
  if (groups.length === 0) {
    return <Text c="dimmed">This context makes no changes to a machine.</Text>
  }
  return <PlanView groups={groups} onLine={onLine} />
}
