import type { Budget } from '@muster/protocol/wire/clusters.ts'
import { budgetLevel, budgetWords, firstDayOf } from '../costs/budget.ts'

/** The budget of a simulated cluster, as its agents count it. */
export interface FarmBudget {
  /** So many machines were there since the last count. @param now - milliseconds since the first job */
  count(now: number, machines: number): void
  /** Why no workers are started; undefined when they may be. */
  readonly refusal: string | undefined
  /** For how long it was spent. */
  readonly spentMs: number
}

const HOUR_MS = 3_600_000

/**
 * Counts machine hours. A budget of money is never spent: prices are not known offline.
 *
 * @param beganAt - epoch milliseconds of the first job, by which days and months begin
 */
export function createFarmBudget(budget: Budget | undefined, beganAt: number): FarmBudget {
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
      if (budget?.machineHours === undefined) return
      const first = firstDayOf(budget, beganAt + now)
      if (refusal !== undefined) spentMs += now - countedAt
      usedMs = first === period ? usedMs + machines * (now - countedAt) : 0
      period = first
      countedAt = now
      const used = usedMs / HOUR_MS
      refusal =
        budgetLevel(budget, used) === 'spent' ? (refusal ?? budgetWords(budget, used, beganAt + now)) : undefined
    },
  }
}
