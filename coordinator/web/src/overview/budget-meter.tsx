import { budgetLevel, formatBudgetStatusWithUsage } from '@muster/clusters/costs/budget.ts'
import type { ClusterSpending } from '@muster/protocol/wire/clusters/overview.ts'
import { Detail } from './stat-card.tsx'

/** Shows how much of a budget has been used. */
export function BudgetMeter({ spending: { budget } }: { readonly spending: ClusterSpending }) {
  if (budget === undefined) return <Detail>No budget</Detail>
  const { limit, used } = budget
  return (
    <>
      <progress
        className="budget"
        aria-label="Budget used"
        data-level={budgetLevel(limit, used)}
        value={used}
        max={limit.coreHours ?? limit.amount}
      />
      <Detail>Budget: {formatBudgetStatusWithUsage(limit, used, Date.now())}</Detail>
    </>
  )
}
