import type { CloudAccount, Instance } from '../cloud/cloud.ts'
import { clusterTag } from '../cloud/place-name.ts'
import { checkAccount, compareWithCloud, withRival } from './alarms.ts'
import { type Backoffs, resumeCluster, resumeRepaired } from './backoffs.ts'
import { type ClusterWish, changePlaces, type WishFacts } from './change-places.ts'
import type { PlaceNews } from './compare-list.ts'
import { addIdleTime, type CostsByCluster } from './costs.ts'
import { adoptMachines, type FormerMachines } from './former-machines.ts'
import { budgetSpent, type CloudLimits, hasBudget } from './limits.ts'
import { makeRoom } from './make-room.ts'
import type { PlaceEffect, PlaceRules } from './next-place.ts'
import type { Place } from './place.ts'
import { hearSilence, isLost, type Silence, type SilenceReport } from './silence.ts'
import type { SpendingByAccount } from './spending.ts'
import { tellPlaces } from './tell-places.ts'
import { usageOf, withLaunch } from './usage.ts'
import { inOpenMarket, whyWaiting } from './why-waiting.ts'

/** All that an agent knows of its cloud, as its journal has it. */
export interface Ledger {
  /** By name, without those that are gone. */
  readonly places: ReadonlyMap<string, Place>
  /** The highest generation that each numbered place ever had, by `slotKey`: it never goes back. */
  readonly generations: ReadonlyMap<string, number>
  /**
   * Tags of the clusters whose machines this agent has taken over or ended, if there were any: what no place of them owns is
   * deleted.
   */
  readonly deployed: ReadonlySet<string>
  /** What an agent before this one has left, by the tag of its cluster; undefined before the first list. */
  readonly former: FormerMachines | undefined
  /** Machines that their mesh does not hear. Not in the journal: after a restart they have to be missed anew. */
  readonly silent: Silence
  readonly backoffs: Backoffs
  readonly spending: SpendingByAccount
  readonly costs: CostsByCluster
  /** Whose credentials the instances were made with; undefined before the first answer. */
  readonly account: CloudAccount | undefined
  readonly alarm: Alarm | undefined
}

/**
 * Why the agent starts and gives up nothing by itself: `many-missing` so many instances left the list at once that the
 * observer is probably wrong · `many-silent` so many members fell silent at once that this agent is probably cut off ·
 * `other-account` the credentials belong to somebody else now · `other-agent` another one
 * works with the same key
 */
export interface Alarm {
  readonly reason: 'many-missing' | 'many-silent' | 'other-account' | 'other-agent'
  readonly since: number
}

/** A ledger without any machine. */
export const EMPTY_LEDGER: Ledger = {
  places: new Map(),
  generations: new Map(),
  deployed: new Set(),
  former: undefined,
  silent: new Map(),
  backoffs: new Map(),
  spending: new Map(),
  costs: new Map(),
  account: undefined,
  alarm: undefined,
}

/** Machines of one cluster, those too that are ending. */
export function placesOf({ places }: Pick<Ledger, 'places'>, cluster: string): readonly Place[] {
  return [...places.values()].filter((place) => place.cluster === cluster)
}

/** What happens to an agent, besides news about single places. */
export type LedgerEvent =
  | { readonly type: 'place'; readonly news: PlaceNews }
  /** A full list of the cloud. */
  | { readonly type: 'listed'; readonly instances: readonly Instance[] }
  | { readonly type: 'account'; readonly account: CloudAccount }
  /** Whether another agent works with the key of this one; repeated with each answer of the coordinator. */
  | { readonly type: 'rival'; readonly isThere: boolean }
  /** A cluster's wishes, and what is known of its members; repeated whenever one of them changes. */
  | { readonly type: 'wish'; readonly wish: ClusterWish; readonly facts: Pick<WishFacts, 'isReady'> }
  /** The cluster has another definition or deployment. */
  | { readonly type: 'deployed'; readonly cluster: string }
  /** The coordinator has said that the cluster is over, and nothing of it is left. */
  | { readonly type: 'ended'; readonly cluster: string }
  /** Machines that are not heard now; repeated at least every minute, also when there are none. */
  | ({ readonly type: 'silence' } & SilenceReport)
  /** Workers have had no job for so long, all of a service together. */
  | { readonly type: 'idle'; readonly cluster: string; readonly idleMs: ReadonlyMap<string, number> }
  /** Somebody may have set right what kept the cloud from making machines. */
  | { readonly type: 'repaired' }
  /** Time has passed. */
  | { readonly type: 'due' }

/** What the agent does after the ledger is on disk. */
export type LedgerEffect =
  | { readonly type: 'place'; readonly place: string; readonly effect: PlaceEffect }
  /** Deletes an instance that no place owns. */
  | { readonly type: 'remove-surplus'; readonly instance: string }
  /** Tells the owner of a cluster of machines without a place, before the next list has them deleted. */
  | { readonly type: 'report-strays'; readonly cluster: string; readonly instances: readonly string[] }
  /** Asks whose credentials these are, before more is believed. */
  | { readonly type: 'check-account' }

/** A place before an event, undefined for a new one, and after it; one that is gone has left the ledger. */
export interface PlaceChange {
  readonly before: Place | undefined
  readonly after: Place
}

/** A ledger after an event. */
export interface LedgerStep {
  readonly ledger: Ledger
  readonly effects: readonly LedgerEffect[]
  readonly changes: readonly PlaceChange[]
}

/** What the steps depend on besides the event. */
export interface LedgerRules extends PlaceRules {
  /** The mark of this agent. */
  readonly agent: string
  readonly limits: CloudLimits
  /** Another machine takes the place of one that is silent for so long. */
  readonly silenceLimitMs: number
  /** From 0 to 1, drawn for this step. */
  readonly chance: number
}

/** What an agent does about its machines: pure, so that the same code runs, is simulated and explains itself. */
export function nextLedger(ledger: Ledger, event: LedgerEvent, rules: LedgerRules): LedgerStep {
  switch (event.type) {
    case 'place':
      return tellPlaces(ledger, [event.news], rules)
    case 'listed':
      return compareWithCloud(ledger, event.instances, rules)
    case 'account':
      return checkAccount(ledger, event.account, rules)
    case 'rival':
      return only(withRival(ledger, event.isThere, rules))
    case 'wish':
      return follow(ledger, event, rules)
    case 'deployed':
    case 'ended':
      return only(withCluster(ledger, event))
    case 'silence':
      return hearSilence(ledger, event, rules)
    case 'idle':
      return only({ ...ledger, costs: addIdleTime(ledger.costs, event.cluster, event.idleMs, rules.now) })
    case 'repaired':
      return only({ ...ledger, backoffs: resumeRepaired(ledger.backoffs) })
    case 'due':
      return goOn(ledger, rules)
  }
}

function only(ledger: Ledger): LedgerStep {
  return { ledger, effects: [], changes: [] }
}

/** One entry for each numbered place of a service, over all its generations. */
function slotKey(cluster: string, service: string, slot: number): string {
  return `${cluster}/${service}/${slot}`
}

/** The highest generation that a numbered place ever had; 0 before the first. */
export function generationOf(
  { former, generations }: Pick<Ledger, 'former' | 'generations'>,
  cluster: string,
  service: string,
  slot: number,
): number {
  const others = former?.get(clusterTag(cluster))?.generation ?? 0
  return Math.max(others, generations.get(slotKey(cluster, service, slot)) ?? 0)
}

function withCluster(ledger: Ledger, { type, cluster }: Extract<LedgerEvent, { type: 'deployed' | 'ended' }>): Ledger {
  const tag = clusterTag(cluster)
  const backoffs = resumeCluster(ledger.backoffs, cluster)
  if (type === 'deployed') return { ...ledger, backoffs }
  const deployed = new Set([...ledger.deployed, tag])
  const generations = new Map([...ledger.generations].filter(([key]) => !key.startsWith(`${cluster}/`)))
  const former = ledger.former && new Map([...ledger.former].filter(([other]) => other !== tag))
  const costs = new Map([...ledger.costs].filter(([other]) => other !== cluster))
  return { ...ledger, deployed, backoffs, generations, former, costs }
}

function follow(ledger: Ledger, event: Extract<LedgerEvent, { type: 'wish' }>, rules: LedgerRules): LedgerStep {
  const { cluster } = event.wish
  // Before the first list nobody knows which generations there were.
  if (ledger.former === undefined) return only(ledger)
  const tag = clusterTag(cluster)
  if (!ledger.deployed.has(tag)) {
    const first = takeOver(ledger, event, rules)
    const { ledger: next, effects, changes } = follow(first.ledger, event, rules)
    return { ledger: next, effects: [...first.effects, ...effects], changes: [...first.changes, ...changes] }
  }
  const others = ledger.former.get(tag)?.machines ?? []
  const wished = isBroke(ledger, cluster, rules) ? withoutWorkers(event.wish) : event.wish
  const { wish, news: displaced } = makeRoom(wished, placesOf(ledger, cluster), { ...rules, ledger })
  const first = tellPlaces(ledger, displaced, rules)
  const { added, news } = changePlaces(wish, placesOf(first.ledger, cluster), {
    now: rules.now,
    isReady: event.facts.isReady,
    isHeld: ({ service, size }) => rules.limits.holdOf(cluster, service, size.price) !== undefined,
    isLost: (place) => isLost(ledger, place, rules),
    hasOthers: others.length > 0,
    generationOf: (service, slot) => generationOf(ledger, cluster, service, slot),
  })
  const step = tellPlaces(added.length === 0 ? first.ledger : withPlaces(first.ledger, added), news, rules)
  return {
    ledger: step.ledger,
    effects: [...first.effects, ...step.effects],
    changes: [...first.changes, ...added.map((after) => ({ before: undefined, after })), ...step.changes],
  }
}

/** Gives places to the machines of a cluster that an agent without this journal has made. */
function takeOver(ledger: Ledger, { wish }: Extract<LedgerEvent, { type: 'wish' }>, rules: LedgerRules): LedgerStep {
  const tag = clusterTag(wish.cluster)
  const deployed = new Set([...ledger.deployed, tag])
  const known = ledger.former?.get(tag)
  if (known === undefined) return only({ ...ledger, deployed })
  const { places, strays } = adoptMachines(wish, known.machines, rules.now)
  const former = new Map(ledger.former).set(tag, { ...known, machines: strays })
  const instances = strays.map(({ id }) => id)
  return {
    ledger: withPlaces({ ...ledger, deployed, former }, places),
    effects: instances.length === 0 ? [] : [{ type: 'report-strays', cluster: wish.cluster, instances }],
    changes: places.map((after) => ({ before: undefined, after })),
  }
}

function withPlaces(ledger: Ledger, added: readonly Place[]): Ledger {
  const places = new Map(ledger.places)
  const generations = new Map(ledger.generations)
  for (const place of added) {
    places.set(place.name, place)
    generations.set(slotKey(place.cluster, place.slot.service, place.slot.slot), place.slot.generation)
  }
  return { ...ledger, places, generations }
}

/** Whether the money of a cluster is spent. Most have no limit, and need no count. */
function isBroke(ledger: Ledger, cluster: string, { limits, now }: LedgerRules): boolean {
  if (!hasBudget(limits, cluster)) return false
  return budgetSpent(limits, usageOf(ledger, now, limits.userOf), cluster) !== undefined
}

/** Workers come back with the money of the next month; data on fixed machines would not. */
function withoutWorkers(wish: ClusterWish): ClusterWish {
  return { ...wish, services: wish.services.map((one) => (one.isFixed ? one : { ...one, count: 0 })) }
}

/** Starts what may start, and lets every place that is due go on. */
function goOn(ledger: Ledger, rules: LedgerRules): LedgerStep {
  // During an alarm nobody is given up for not joining.
  const isWatched = ({ phase }: Place) => phase !== 'booting' || ledger.alarm === undefined
  const due = [...ledger.places.values()].filter((place) => place.dueAt <= rules.now && isWatched(place))
  const first = tellPlaces(
    ledger,
    due.map(({ name }): PlaceNews => ({ place: name, event: { type: 'due' } })),
    rules,
  )
  if (first.ledger.alarm !== undefined) return first
  const second = tellPlaces(first.ledger, startable(first.ledger, rules), rules)
  return {
    ledger: second.ledger,
    effects: [...first.effects, ...second.effects],
    changes: [...first.changes, ...second.changes],
  }
}

function startable(ledger: Ledger, rules: LedgerRules): readonly PlaceNews[] {
  const wanted = [...ledger.places.values()].filter(({ phase }) => phase === 'wanted')
  if (wanted.length === 0) return []
  const started: PlaceNews[] = []
  let usage = usageOf(ledger, rules.now, rules.limits.userOf)
  for (const one of wanted) {
    if (whyWaiting(ledger, usage, one, rules) !== undefined) continue
    const place = inOpenMarket(one, ledger.backoffs, usage, rules.now)
    usage = withLaunch(usage, place, rules.limits.userOf(place.cluster).account)
    started.push({ place: place.name, event: { type: 'start', market: place.market } })
  }
  return started
}
