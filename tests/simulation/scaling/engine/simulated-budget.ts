import { budgetLevel, firstDayOf, formatBudgetStatus } from '@muster/clusters/costs/budget.ts'
import { HOUR_MS } from '@muster/protocol/time/units.ts'
import type { Budget } from '@muster/protocol/wire/clusters/clusters.ts'

/** Tracks a simulated cluster's budget the way the cloud agents do. */
export interface SimulatedBudget {
  /** Charges for this many machines since the previous call. @param now - milliseconds since the first job */
  count(now: number, machines: number): void
  /** Why launches are blocked; undefined if they are allowed. */
  readonly refusal: string | undefined
  /** Total time during which the budget was exhausted. */
  readonly spentMs: number
}

/**
 * Creates a budget that counts each machine as one core. A monetary budget is never exhausted, because prices are not known
 * offline.
 *
 * @param beganAt - epoch milliseconds of the first job, used to find day and month boundaries
 */
export function createSimulatedBudget(budget: Budget | undefined, beganAt: number): SimulatedBudget {
  let period: string | undefined
  let refusal: string | undefined
  let [countedAt, usedMs, spentMs] = [0, 0, 0]
  return {
    get refusal() {
      return refusal
    },
    get spentMs() {
      return spentMs
    },
    count(now, machines) {
      if (budget?.coreHours === undefined) return
      const first = firstDayOf(budget, beganAt + now)
      if (refusal !== undefined) spentMs += now - countedAt
      usedMs = first === period ? usedMs + machines * (now - countedAt) : 0
      period = first
      countedAt = now
      const used = usedMs / HOUR_MS
      refusal =
        budgetLevel(budget, used) === 'spent' ? (refusal ?? formatBudgetStatus(budget, used, beganAt + now)) : undefined
    },
  }
}
