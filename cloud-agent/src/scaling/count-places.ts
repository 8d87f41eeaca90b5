import type { ScaleState } from '@muster/contexts/wire/scaling.ts'
import { machinesHere } from '../deployments/cluster-wish.ts'
import type { Deployment } from '../deployments/open-deployment.ts'
import { isServing, isWorking, mayExist, type Place } from '../places/place.ts'
import { countNow, type ScalingTargets } from './scaling-targets.ts'

/** What the counts depend on. */
export interface CountFacts {
  readonly deployment: Deployment
  readonly targets: Pick<ScalingTargets, 'of'>
  /** Whether all fixed services with machines here work. */
  readonly isReady: boolean
  /** Whether a machine was not heard for so long that another one takes its place. */
  isLost(place: Place): boolean
  readonly now: number
}

/** How many machines of a service there are, as the head counts them. @param places - all of the service, as below */
export function countPlaces(
  service: string,
  places: readonly Place[],
  isRefused: (place: Place) => boolean,
  question: CountFacts,
): Pick<ScaleState, 'live' | 'coming' | 'draining' | 'drained' | 'allowed'> {
  const serving = places.filter(isServing)
  const heard = serving.filter((place) => !question.isLost(place))
  const unplaced = countUnplaced(service, places, question)
  return {
    live: heard.filter(isWorking).length - countLeaving(service, heard, question),
    coming: serving.filter((place) => place.phase !== 'joined' && !isRefused(place)).length + unplaced,
    draining: places.filter(({ phase }) => phase === 'draining').length,
    drained: serving.filter((place) => place.phase === 'joined' && !isWorking(place)).length,
    allowed: Math.max(
      countWanted(service, places, question),
      serving.filter((place) => mayExist(place) || !isRefused(place)).length,
    ),
  }
}

/**
 * Workers that are too many by the head's word: they drain in a moment. By its next decision the queue may have lost them, and it
 * would take them for new ones that are on their way.
 */
function countLeaving(service: string, heard: readonly Place[], { deployment, targets }: CountFacts): number {
  const target = targets.of(deployment.cluster)?.targets.find((one) => one.service === service)
  const joined = heard.filter(({ phase }) => phase === 'joined')
  const surplus = target === undefined ? 0 : Math.max(0, joined.length - target.count)
  return Math.min(surplus, joined.filter(isWorking).length)
}

/** Machines that are wanted and have no place yet: they get one in a moment. */
export function countUnplaced(service: string, places: readonly Place[], question: CountFacts): number {
  if (!question.isReady) return 0
  // Another one takes the place of a lost one: with both, the head would ask for ever more.
  const heard = places.filter((place) => isServing(place) && !question.isLost(place))
  return Math.max(0, countWanted(service, places, question) - heard.length)
}

function countWanted(service: string, places: readonly Place[], { deployment, targets, now }: CountFacts): number {
  const serving = places.filter(isServing).length
  const known = targets.of(deployment.cluster)
  const target = known?.targets.find((one) => one.service === service)
  const planned = machinesHere(deployment, service)?.count ?? 0
  return known && target ? countNow(known, target, serving, now) : planned
}
