import { queueOwner } from '@muster/clusters/autoscaler/scalable-services.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import { type Static, Type } from 'typebox'
import type { PlaceChange } from '../places/ledger.ts'
import { isSpot, type Place } from '../places/place.ts'

/**
 * A spot worker with an eviction notice, whose replacement is left to the head: it knows the other clouds. Until the head has
 * decided, one machine fewer is wanted here than its last word says.
 *
 * `new` the head has not heard of it · `told` it is in the last answer · `settled` the head has decided, or the notice is withdrawn
 */
export const EvictedWorker = Type.Object({
  place: Type.String(),
  service: Type.String(),
  state: Type.Union([Type.Literal('new'), Type.Literal('told'), Type.Literal('settled')]),
})
export type EvictedWorker = Static<typeof EvictedWorker>

/** The evicted workers after a change of a place; the same array when it is none of their business. */
export function withPlaceChange(
  evicted: readonly EvictedWorker[],
  { before, after }: PlaceChange,
  { services, clouds }: Pick<ClusterDefinition, 'services' | 'clouds'>,
): readonly EvictedWorker[] {
  const known = evicted.find(({ place }) => place === after.name)
  // Each counts once: a machine that gives and withdraws notices must not have one worker after the other leave.
  if (known !== undefined) {
    const isWithdrawn = known.state === 'new' && after.phase === 'joined'
    return isWithdrawn ? evicted.map((one) => (one === known ? { ...one, state: 'settled' } : one)) : evicted
  }
  if (before?.phase !== 'joined' || after.ending?.reason !== 'evicted' || !isSpot(after)) return evicted
  const { service } = after.slot
  const spot = services.find(({ name }) => name === service)?.spot
  const hasOtherCloud = clouds.some(({ name, max }) => name !== after.slot.cloud && max !== 0)
  if (spot === undefined || spot.fallback === true || !hasOtherCloud || queueOwner(services) === undefined)
    return evicted
  return [...evicted, { place: after.name, service, state: 'new' }]
}

/** After a word of the head, which was decided on the last answer. Those that are settled and gone are forgotten. */
export function afterWord(evicted: readonly EvictedWorker[], places: readonly Place[]): EvictedWorker[] {
  return evicted.flatMap((one): EvictedWorker[] => {
    if (one.state === 'new') return [one]
    return places.some(({ name }) => name === one.place) ? [{ ...one, state: 'settled' }] : []
  })
}

/** After an answer to the head; the same array when nothing was new in it. */
export function afterAnswer(evicted: readonly EvictedWorker[]): readonly EvictedWorker[] {
  if (!evicted.some(({ state }) => state === 'new')) return evicted
  return evicted.map((one) => (one.state === 'new' ? { ...one, state: 'told' } : one))
}

/** How many workers of a service wait for the head to choose the cloud of their replacement. */
export function countUnreplaced(evicted: readonly EvictedWorker[] | undefined, service: string): number {
  return evicted?.filter((one) => one.service === service && one.state !== 'settled').length ?? 0
}
