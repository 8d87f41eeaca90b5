import {
  budgetLevel,
  budgetMismatch,
  budgetUsed,
  firstDayOf,
  formatBudgetStatus,
} from '@muster/clusters/costs/budget.ts'
import { sumDays } from '@muster/clusters/costs/cost-sums.ts'
import type { Price } from '@muster/protocol/wire/clusters/clouds.ts'
import type { DayCosts } from '@muster/protocol/wire/clusters/costs.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { repeat } from '@muster/runtime/time/repeat.ts'
import { Type } from 'typebox'
import type { Deployment } from '../deployments/open-deployment.ts'
import type { EventLog } from '../events/event-log.ts'
import { defineEntries } from '../journal/entries.ts'
import type { Journal } from '../journal/journal.ts'
import { recordsOf } from '../lifecycle/agent-state.ts'
import { clusterCosts, withEarlierCosts } from '../lifecycle/costs.ts'
import { type PeerAgent, peerAgentsOf, type SendToPeer } from '../mesh/peer-agents.ts'
import type { Reconciler } from '../reconciler/reconciler.ts'

/** Enforces cluster budgets by tracking each cluster's spending across all of its clouds. */
export interface BudgetController {
  readonly service: Service
  /** Why the budget blocks further workers at this price, or undefined if it does not. */
  whyOverBudget(deployment: Deployment, price: Price | undefined): string | undefined
  /** Whether the cluster has used up its budget. */
  isSpent(deployment: Deployment): boolean
  /** A line for those who log in, once most of the budget is used. */
  noticesOf(deployment: Deployment): readonly string[]
}

/** Dependencies of `createBudgetController`. */
export interface BudgetControllerDeps {
  readonly clock: Clock
  readonly random: Random
  readonly reconciler: Pick<Reconciler, 'state'>
  readonly sendToPeer: SendToPeer
  readonly events: Pick<EventLog, 'add'>
  readonly journal: Pick<Journal, 'getEntry' | 'setEntry' | 'entryKeys' | 'deleteEntry'>
  deployments(): ReadonlyMap<string, Deployment>
}

const POLL_INTERVAL_MS = 60_000
/** How long a cluster's total is cached. Every pending record checks the budget. */
const CACHE_TTL_MS = 5_000
const BUDGET_LEVELS = defineEntries('budget', Type.Enum(['open', 'near', 'spent']))

/**
 * Creates the controller, which sums the costs reported by all agents of a cluster. For an unreachable agent it uses
 * the last report.
 */
export function createBudgetController(deps: BudgetControllerDeps): BudgetController {
  const { clock, reconciler, sendToPeer, events, journal, deployments } = deps
  /** Last costs reported by peer agents, by cluster and peer. */
  const peerReports = new Map<string, readonly DayCosts[]>()
  const totalsCache = new Map<string, { readonly at: number; readonly days: readonly DayCosts[] }>()

  const daysOf = (deployment: Deployment, now: number): readonly DayCosts[] => {
    const { cluster } = deployment
    const cached = totalsCache.get(cluster)
    if (cached !== undefined && now - cached.at < CACHE_TTL_MS) return cached.days
    const state = reconciler.state()
    const localCosts = clusterCosts(state, cluster, recordsOf(state, cluster), now)
    const peerCosts = peerAgentsOf(deployment).flatMap((item) => peerReports.get(keyOf(cluster, item)) ?? [])
    const days = sumDays([...withEarlierCosts(localCosts, deployment, now), ...peerCosts])
    totalsCache.set(cluster, { at: now, days })
    return days
  }

  /**
   * Fetches the costs from the peer agents.
   *
   * @returns whether this agent should emit budget events, which is the job of the first reachable agent in the
   * definition
   */
  const fetchPeerCosts = async (deployment: Deployment, since: string, signal: AbortSignal): Promise<boolean> => {
    const { cluster, definition, cloud } = deployment
    const positionOf = (name: string) => definition.clouds.findIndex((item) => item.name === name)
    const earlierPeerResponded = await Promise.all(
      peerAgentsOf(deployment).map(async (peerAgent) => {
        const response = await sendToPeer(cluster, peerAgent, { type: 'costs', since }, signal)
        if (response !== undefined) peerReports.set(keyOf(cluster, peerAgent), response.days)
        return response !== undefined && positionOf(peerAgent.cloud) < positionOf(cloud)
      }),
    )
    return !earlierPeerResponded.includes(true)
  }

  const emitEvent = (deployment: Deployment) => {
    const { cluster, definition } = deployment
    const { budget } = definition
    if (budget === undefined) return
    const now = clock.now()
    const used = budgetUsed(budget, daysOf(deployment, now), now)
    const level = budgetLevel(budget, used)
    const before = BUDGET_LEVELS.get(journal, cluster) ?? 'open'
    if (level === before) return
    BUDGET_LEVELS.set(journal, cluster, level)
    // Emit an event for the budget's reset at the start of a new period only if launches were blocked.
    if (level === 'open' && before === 'near') return
    const text =
      level === 'spent' || before !== 'spent' ? formatBudgetStatus(budget, used, now) : 'Worker launches have resumed'
    events.add({ cluster, at: isoTime(now), text, isProblem: level !== 'open' })
  }

  const poll = async (signal: AbortSignal) => {
    const activeDeployments = [...deployments().values()].filter(({ isTerminating }) => !isTerminating)
    for (const deployment of activeDeployments) {
      const { budget } = deployment.definition
      if (budget === undefined) continue
      const isReporter = await fetchPeerCosts(deployment, firstDayOf(budget, clock.now()), signal)
      totalsCache.delete(deployment.cluster)
      if (isReporter) emitEvent(deployment)
    }
    for (const name of BUDGET_LEVELS.ids(journal)) {
      if (!activeDeployments.some(({ cluster }) => name === cluster)) BUDGET_LEVELS.delete(journal, name)
    }
  }

  return {
    whyOverBudget(deployment, price) {
      const { budget } = deployment.definition
      if (budget === undefined) return undefined
      const now = clock.now()
      const used = budgetUsed(budget, daysOf(deployment, now), now)
      if (budgetLevel(budget, used) === 'spent') return formatBudgetStatus(budget, used, now)
      return budgetMismatch(budget, price)
    },
    isSpent(deployment) {
      const { budget } = deployment.definition
      const now = clock.now()
      return budget !== undefined && budgetLevel(budget, budgetUsed(budget, daysOf(deployment, now), now)) === 'spent'
    },
    noticesOf(deployment) {
      const { budget } = deployment.definition
      if (budget === undefined) return []
      const now = clock.now()
      const used = budgetUsed(budget, daysOf(deployment, now), now)
      return budgetLevel(budget, used) === 'open' ? [] : [formatBudgetStatus(budget, used, now)]
    },
    service: {
      name: 'budgets',
      async run({ signal, ready }) {
        ready()
        await repeat(poll, { ...deps, intervalMs: POLL_INTERVAL_MS, jitter: 0.1, signal })
      },
    },
  }
}

function keyOf(cluster: string, { peer }: PeerAgent): string {
  return `${cluster} ${peer}`
}
