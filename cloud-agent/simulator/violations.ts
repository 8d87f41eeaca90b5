import type { Place } from '../src/places/place.ts'
import type { SimulatedCloud } from './simulated-cloud.ts'

/** Notes what must never happen in one cloud, and did. */
export interface Violations {
  /** As sentences. */
  readonly found: readonly string[]
  /** A place never gets two machines from one agent, whatever the cloud has answered. */
  checkCreated(place: string): void
  /** One machine joins for each place, and a head only when the one before is gone. @param former - has joined there before */
  checkJoined(place: Place, instance: string, former: string | undefined, now: number): void
  /** What is removed as surplus is no member. @param owner - the place for which it has joined */
  checkSurplus(instance: string, owner: Place | undefined): void
  /** Another agent takes over, and knows nothing of what this one has done. */
  replaceAgent(now: number): void
}

/** Creates the notes of one cloud. */
export function createViolations(cloud: SimulatedCloud): Violations {
  const found: string[] = []
  const heads = new Set<string>()
  let agentSince = 0
  return {
    found,
    checkCreated(place) {
      const made = cloud.madeFor(place, agentSince)
      if (made.length > 1) found.push(`${made.join(' and ')} were made for one place`)
    },
    checkJoined({ slot }, instance, former, now) {
      if (former !== undefined) found.push(`${former} and ${instance} have joined for one place`)
      if (slot.service !== 'head') return
      for (const { id } of cloud.living(now)) if (heads.has(id)) found.push(`${instance} is a second head beside ${id}`)
      heads.add(instance)
    },
    checkSurplus(instance, owner) {
      if (owner !== undefined) found.push(`${instance}, a member in the phase ${owner.phase}, counts as surplus`)
    },
    replaceAgent(now) {
      heads.clear()
      agentSince = now
    },
  }
}
