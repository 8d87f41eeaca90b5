import type { ScaleState } from '@muster/protocol/wire/scaling.ts'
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
  const wanted = countWanted(service, serving.length, question)
  const joined = heard.filter(({ phase }) => phase === 'joined')
  const working = joined.filter(isWorking).length
  const refused = serving.filter((place) => !mayExist(place) && isRefused(place)).length
  // Only one that works can be lost.
  const unjoined = heard.length - joined.length
  return {
    live: working - Math.min(working, countSurplus(service, joined.length, question)),
    coming: unjoined - refused + (question.isReady ? Math.max(0, wanted - heard.length) : 0),
    draining: places.filter(({ phase }) => phase === 'draining').length,
    drained: joined.length - working,
    allowed: Math.max(wanted, serving.length - refused),
  }
}

/**
 * Workers that are too many by the head's word: they drain in a moment. By its next decision the queue may have lost them, and it
 * would take them for new ones that are on their way.
 */
function countSurplus(service: string, joined: number, { deployment, targets }: CountFacts): number {
  const target = targets.of(deployment.cluster)?.targets.find((one) => one.service === service)
  return target === undefined ? 0 : Math.max(0, joined - target.count)
}

/** Machines that are wanted and have no place yet: they get one in a moment. */
export function countUnplaced(service: string, places: readonly Place[], question: CountFacts): number {
  if (!question.isReady) return 0
  // Another one takes the place of a lost one: with both, the head would ask for ever more.
  const heard = places.filter((place) => isServing(place) && !question.isLost(place))
  return Math.max(0, countWanted(service, places.filter(isServing).length, question) - heard.length)
}

function countWanted(service: string, serving: number, { deployment, targets, now }: CountFacts): number {
  const known = targets.of(deployment.cluster)
  const target = known?.targets.find((one) => one.service === service)
  const planned = machinesHere(deployment, service)?.count ?? 0
  return known && target ? countNow(known, target, serving, now) : planned
}
