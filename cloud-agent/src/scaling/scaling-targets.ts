import { decodeJson, isSameJson } from '@muster/protocol/encoding/json.ts'
import { Allowance, CloudPhase, ScaleTarget, ServiceLoad } from '@muster/protocol/wire/scaling.ts'
import { type Static, Type } from 'typebox'
import type { Journal } from '../journal/journal.ts'
import type { ClusterWish } from '../places/change-places.ts'
import { isServing, type Place } from '../places/place.ts'
import { countUnreplaced, EvictedWorker } from './evicted-workers.ts'
import { type Fizzles, openFizzles } from './fizzles.ts'
import { type GoneMachines, openGoneMachines } from './gone-machines.ts'
import { type MoveWishes, openMoveWishes } from './move-wishes.ts'

const Known = Type.Object({
  /** Of the head's place: one that was replaced has no say any more. */
  generation: Type.Integer(),
  /** When it was said, by the clock of this agent. */
  at: Type.Integer(),
  targets: Type.Array(ScaleTarget),
  /** Of all clouds. */
  allowances: Type.Optional(Type.Array(Allowance)),
  phase: Type.Optional(CloudPhase),
  loads: Type.Optional(Type.Array(ServiceLoad)),
  trouble: Type.Optional(Type.String()),
  evicted: Type.Optional(Type.Array(EvictedWorker)),
})
/** What the head of a cluster has said last. */
export type KnownTargets = Static<typeof Known>

/** How many machines clusters that scale by themselves need here; outlives the agent. */
export interface ScalingTargets {
  of(cluster: string): KnownTargets | undefined
  /** @returns false for a head that was replaced; else it is on disk */
  take(cluster: string, said: KnownTargets): boolean
  /** Changes the evicted workers of a cluster whose head has spoken. */
  changeEvicted(cluster: string, change: (evicted: readonly EvictedWorker[]) => readonly EvictedWorker[]): void
  /** The cluster was changed: a cloud that could not be opened may be tried again at once. */
  tryAgain(cluster: string): void
  forget(cluster: string): void
  /** Of clusters without a queue. */
  readonly fizzles: Fizzles
  /** Of clusters with one. */
  readonly gone: GoneMachines
  readonly wishes: MoveWishes
}

const FACT = 'scaling '
/** Without a word of the head for so long, nobody knows whether more machines are needed. */
const FRESH_MS = 120_000

export function openScalingTargets(
  journal: Pick<Journal, 'factOf' | 'factNames' | 'saveFact' | 'removeFact'>,
): ScalingTargets {
  const known = new Map<string, KnownTargets>()
  const fizzles = openFizzles(journal)
  const gone = openGoneMachines(journal)
  const wishes = openMoveWishes(journal)
  for (const name of journal.factNames(FACT)) {
    const kept = decodeJson(Known, JSON.stringify(journal.factOf(name)))
    if (kept !== undefined) known.set(name.slice(FACT.length), kept)
  }
  return {
    fizzles,
    gone,
    wishes,
    of: (cluster) => known.get(cluster),
    take(cluster, said) {
      const before = known.get(cluster)
      if (before !== undefined && said.generation < before.generation) return false
      // The same numbers again only say that the head lives: not worth a write each time.
      const wordsOf = (one?: KnownTargets) => [one?.targets, one?.phase, one?.trouble, one?.allowances, one?.evicted]
      if (!isSameJson(wordsOf(before), wordsOf(said))) journal.saveFact(FACT + cluster, said)
      known.set(cluster, said)
      return true
    },
    changeEvicted(cluster, change) {
      const before = known.get(cluster)
      if (before === undefined) return
      const { evicted = [] } = before
      const changed = change(evicted)
      if (changed === evicted) return
      const next = { ...before, evicted: [...changed] }
      known.set(cluster, next)
      journal.saveFact(FACT + cluster, next)
    },
    tryAgain(cluster) {
      fizzles.forget(cluster)
      const before = known.get(cluster)
      if (before?.phase === undefined || before.phase.failures === 0) return
      const next = { ...before, phase: { ...before.phase, failures: 0 } }
      journal.saveFact(FACT + cluster, next)
      known.set(cluster, next)
    },
    forget(cluster) {
      fizzles.forget(cluster)
      gone.forget(cluster)
      wishes.forget(cluster)
      journal.removeFact(FACT + cluster)
      known.delete(cluster)
    },
  }
}

/**
 * The wishes of a cluster with the numbers that its queue needs. While the head is silent, machines stay, and none is added.
 * Machines that their owner has drained stay, whatever the queue needs.
 *
 * @param places - of this cluster
 */
export function scaleWish(
  wish: ClusterWish,
  known: KnownTargets | undefined,
  places: readonly Place[],
  now: number,
): ClusterWish {
  if (known === undefined) return wish
  const serving = places.filter(isServing)
  const services = wish.services.map((service) => {
    const target = known.targets.find((one) => one.service === service.service)
    if (service.isFixed || target === undefined) return service
    const present = serving.filter(({ slot }) => slot.service === service.service)
    const drained = present.filter(({ name }) => wish.drained.has(name))
    const count = Math.max(countNow(known, target, present.length, now), drained.length)
    return { ...service, count, awaited: 0, idle: new Set(target.idle), ...(target.moves && { moves: target.moves }) }
  })
  return { ...wish, services }
}

/** How many machines of a service the head's last word allows. @param present - those that there are, or were begun */
export function countNow({ at, evicted }: KnownTargets, target: ScaleTarget, present: number, now: number): number {
  const count = Math.max(0, target.count - countUnreplaced(evicted, target.service))
  return isFresh(at, now) ? count : Math.min(count, present)
}

/** Whether the head's last word still brings machines. */
export function isFresh(saidAt: number, now: number): boolean {
  return now - saidAt < FRESH_MS
}
