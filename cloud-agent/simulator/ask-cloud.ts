import { chooseInstance } from '../src/places/compare-list.ts'
import type { PlaceEffect, PlaceEvent } from '../src/places/next-place.ts'
import { isSpot, type Place } from '../src/places/place.ts'
import type { SimulatedCloud } from './simulated-cloud.ts'

/**
 * Asks a simulated cloud for what an agent does next for a place.
 *
 * @param agent - its mark on the instance
 * @returns what the agent learns; undefined when the cloud is not asked
 */
export function askCloud(
  cloud: SimulatedCloud,
  place: Place,
  effect: PlaceEffect,
  { now, agent }: { readonly now: number; readonly agent: string },
): PlaceEvent | undefined {
  const { name, instance = '' } = place
  switch (effect) {
    case 'create': {
      const answer = cloud.create({ name, agent }, now, isSpot(place))
      if (answer === 'ambiguous') return { type: 'unanswered' }
      if (answer.startsWith('vm-')) return { type: 'created', instance: answer }
      return { type: 'refused', failure: { code: answer as 'quota', words: answer } }
    }
    case 'find': {
      const found = chooseInstance(
        place,
        cloud.list(now).filter(({ mark }) => mark?.name === name),
      )
      return found === undefined ? { type: 'not-found' } : { type: 'seen', instance: found }
    }
    case 'look':
    case 'remove': {
      if (effect === 'remove') cloud.remove(instance, now)
      const shown = cloud.look(instance, now)
      return shown === undefined ? { type: 'confirmed-gone', instance } : { type: 'seen', instance: shown }
    }
    case 'release':
      return { type: 'released' }
    default:
      return undefined
  }
}
