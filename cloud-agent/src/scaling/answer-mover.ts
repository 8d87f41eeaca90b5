import { queueOwner } from '@muster/clusters/autoscaler/scalable-services.ts'
import type { MoveAnswer } from '@muster/protocol/wire/assignments.ts'
import type { ClusterService } from '@muster/protocol/wire/clusters.ts'
import { isServing, type Place } from '../places/place.ts'
import { isFresh, type ScalingTargets } from './scaling-targets.ts'

/** What the answer to a worker depends on. */
export interface MoverFacts {
  readonly scaling: Pick<ScalingTargets, 'of' | 'wishes'>
  /** Of its cluster. */
  readonly services: readonly ClusterService[]
  places(): readonly Place[]
  readonly now: number
}

/** Tells a machine what has become of its wish to be moved; undefined when it has none. */
export function answerMover(place: Place, { scaling, services, places, now }: MoverFacts): MoveAnswer | undefined {
  const { service, slot } = place.slot
  const answer = scaling.wishes.answerTo(
    place,
    services.find(({ name }) => name === service),
  )
  if (answer?.state !== 'accepted') return answer
  if (queueOwner(services) === undefined) {
    const isComing = (one: Place) => one.slot.service === service && isServing(one) && one.phase === 'booting'
    return places().some(isComing) ? { state: 'replacing' } : answer
  }
  // Only the head knows what comes in other clouds.
  const known = scaling.of(place.cluster)
  if (known === undefined || !isFresh(known.at, now)) return answer
  const { replacing = [], noRoom = [] } = known.targets.find((one) => one.service === service)?.requests ?? {}
  if (replacing.includes(slot)) return { state: 'replacing' }
  return noRoom.includes(slot) ? { state: 'no-room' } : answer
}
