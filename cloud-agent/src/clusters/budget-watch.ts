import {
  type BudgetLevel,
  budgetLevel,
  budgetUsed,
  budgetWords,
  firstDayOf,
  unfitForBudget,
} from '@muster/clusters/costs/budget.ts'
import { sumDays } from '@muster/clusters/costs/cost-sums.ts'
import type { Price } from '@muster/protocol/wire/clouds.ts'
import type { DayCosts } from '@muster/protocol/wire/costs.ts'
import type { Service } from '@muster/runtime/lifecycle/service.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import { repeat } from '@muster/runtime/time/repeat.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import type { EventBook } from '../exchange/event-book.ts'
import type { Journal } from '../journal/journal.ts'
import type { Keeper } from '../keeper/keeper.ts'
import { type AskColleague, type Colleague, colleaguesOf } from '../owner/colleagues.ts'
import { clusterCosts } from '../places/costs.ts'
import { placesOf } from '../places/ledger.ts'

/** Knows what clusters with a budget have used in all their clouds. */
export interface BudgetWatch {
  readonly service: Service
  /** Why no more workers of this price are started; undefined when they may be. */
  refusalOf(deployment: Deployment, price: Price | undefined): string | undefined
}

/** What the watch depends on. */
export interface BudgetWatchDeps {
  readonly clock: Clock
  readonly random: Random
  readonly keeper: Pick<Keeper, 'ledger'>
  readonly ask: AskColleague
  readonly events: Pick<EventBook, 'add'>
  readonly journal: Pick<Journal, 'factOf' | 'saveFact' | 'factNames' | 'removeFact'>
  deployments(): ReadonlyMap<string, Deployment>
}

const LOOK_EVERY_MS = 60_000
/** Every machine that waits asks; its cluster is counted once for all of them. */
const COUNT_EVERY_MS = 5_000
const FACT = 'budget '

/** Adds up what all agents of a cluster have counted. Of one that is silent, the last word holds. */
export function createBudgetWatch(deps: BudgetWatchDeps): BudgetWatch {
  const { clock, keeper, ask, events, journal, deployments } = deps
  /** By cluster and peer. */
  const heard = new Map<string, readonly DayCosts[]>()
  const counted = new Map<string, { readonly at: number; readonly days: readonly DayCosts[] }>()

  const daysOf = (deployment: Deployment, now: number): readonly DayCosts[] => {
    const { cluster } = deployment
    const known = counted.get(cluster)
    if (known !== undefined && now - known.at < COUNT_EVERY_MS) return known.days
    const ledger = keeper.ledger()
    const own = clusterCosts(ledger, cluster, placesOf(ledger, cluster), now)
    const others = colleaguesOf(deployment).flatMap((one) => heard.get(keyOf(cluster, one)) ?? [])
    const days = sumDays([...own, ...others])
    counted.set(cluster, { at: now, days })
    return days
  }

  /** @returns whether this agent is the first of them that answers, and so the one that tells people */
  const askOthers = async (deployment: Deployment, since: string, signal: AbortSignal): Promise<boolean> => {
    const { cluster, definition, cloud } = deployment
    const placeOf = (name: string) => definition.clouds.findIndex((one) => one.name === name)
    const answered = await Promise.all(
      colleaguesOf(deployment).map(async (colleague) => {
        const answer = await ask(cluster, colleague, { type: 'costs', since }, signal)
        if (answer !== undefined) heard.set(keyOf(cluster, colleague), answer.days)
        return answer !== undefined && placeOf(colleague.cloud) < placeOf(cloud)
      }),
    )
    return !answered.includes(true)
  }

  const tell = (deployment: Deployment) => {
    const { cluster, definition } = deployment
    const { budget } = definition
    if (budget === undefined) return
    const now = clock.now()
    const used = budgetUsed(budget, daysOf(deployment, now), now)
    const level = budgetLevel(budget, used)
    const before = (journal.factOf(FACT + cluster) ?? 'open') as BudgetLevel
    if (level === before) return
    journal.saveFact(FACT + cluster, level)
    // That a new day begins with nothing used is no news, unless workers were kept back.
    if (level === 'open' && before === 'near') return
    const text = level === 'spent' || before !== 'spent' ? budgetWords(budget, used, now) : 'workers are started again'
    events.add({ cluster, at: isoTime(now), text, isTrouble: level !== 'open' })
  }

  const look = async (signal: AbortSignal) => {
    const watched = [...deployments().values()].filter(({ isEnding }) => !isEnding)
    for (const deployment of watched) {
      const { budget } = deployment.definition
      if (budget === undefined) continue
      const isTeller = await askOthers(deployment, firstDayOf(budget, clock.now()), signal)
      counted.delete(deployment.cluster)
      if (isTeller) tell(deployment)
    }
    for (const name of journal.factNames(FACT)) {
      if (!watched.some(({ cluster }) => name === FACT + cluster)) journal.removeFact(name)
    }
  }

  return {
    refusalOf(deployment, price) {
      const { budget } = deployment.definition
      if (budget === undefined) return undefined
      const now = clock.now()
      const used = budgetUsed(budget, daysOf(deployment, now), now)
      if (budgetLevel(budget, used) === 'spent') return budgetWords(budget, used, now)
      return unfitForBudget(budget, price)
    },
    service: {
      name: 'budgets',
      async run({ signal, ready }) {
        ready()
        await repeat(look, { ...deps, everyMs: LOOK_EVERY_MS, jitter: 0.1, signal })
      },
    },
  }
}

function keyOf(cluster: string, { peer }: Colleague): string {
  return `${cluster} ${peer}`
}
