import type {
  DetectorEffect,
  DetectorEvent,
} from '@muster/mesh/internal/membership/failure-detector/detector-events.ts'
import {
  type DetectorState,
  initialDetector,
  statusOf,
} from '@muster/mesh/internal/membership/failure-detector/detector-state.ts'
import { nextDetector } from '@muster/mesh/internal/membership/failure-detector/next-detector.ts'
import type { PeerId } from '@muster/mesh/internal/trust/membership.ts'

export const TTL_MS = 90_000

/** A failure detector that records its effects. */
export function observer() {
  let state: DetectorState = initialDetector('me', 'a', 0)
  let now = 0
  const effects: DetectorEffect[] = []
  const play = {
    at(ms: number, event: DetectorEvent) {
      // Ticks as in a running process, which would otherwise look paused.
      while (now + 1_000 < ms) play.step(now + 1_000, { type: 'tick' })
      return play.step(ms, event)
    },
    step(ms: number, event: DetectorEvent) {
      now = ms
      const next = nextDetector(state, event, now)
      state = next.state
      effects.push(...next.effects)
      return next.effects
    },
    receive(ms: number, peer: PeerId, sequence = 0, cloud = 'a', bootId = 1) {
      return play.at(ms, { type: 'seen', peer, cloud, version: { bootId, sequence }, ttlMs: TTL_MS, isFollowed: true })
    },
    status: (peer: PeerId) => statusOf(state, peer),
    state: () => state,
    effects,
  }
  return play
}

/** A member suspects another one. */
export function suspectedBy(from: PeerId, peer: PeerId, sequence = 0): DetectorEvent {
  return { type: 'suspected', from, peer, about: { bootId: 1, sequence }, isLive: false }
}

/** A failure detector that is connected to a few members of its cloud. */
export function connectedTo(...peers: readonly PeerId[]) {
  const me = observer()
  for (const peer of peers) {
    me.receive(0, peer)
    me.at(0, { type: 'connected', peer })
  }
  return me
}

/** Number of the direct probe among the effects. */
export function probeOf(effects: readonly DetectorEffect[]): number {
  const probe = effects.find((effect) => effect.type === 'probe')
  if (probe === undefined) throw new Error('no probe')
  return probe.probe
}
