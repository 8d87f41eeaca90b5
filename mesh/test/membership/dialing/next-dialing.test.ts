import {
  DEFAULT_DIALING_OPTIONS,
  type DialingState,
  initialDialing,
} from '@muster/mesh/internal/membership/dialing/dialing-state.ts'
import {
  type DialingEffect,
  type DialingEvent,
  nextDialing,
} from '@muster/mesh/internal/membership/dialing/next-dialing.ts'
import { peersToShare, rememberedPeers } from '@muster/mesh/internal/membership/dialing/peer-exchange.ts'
import { HOUR_MS } from '@muster/protocol/time/units.ts'
import { expect, test } from 'vitest'

const START = 1_900_000_000_000

function play(state: DialingState, events: readonly (readonly [number, DialingEvent])[]) {
  const effects: DialingEffect[] = []
  let current = state
  for (const [at, event] of events) {
    const next = nextDialing(current, event, START + at)
    current = next.state
    effects.push(...next.effects)
  }
  return { state: current, effects }
}

function peers(count: number) {
  return Array.from({ length: count }, (_, index) => ({
    peer: `p${index}`,
    addresses: [`/a/${index}`],
    lastSeenAt: START,
  }))
}

function dialsOf(effects: readonly DialingEffect[]) {
  return effects.flatMap((effect) => (effect.type === 'dial' ? [effect.peer] : []))
}

test('only a few dials run concurrently, starting with the rendezvous points', () => {
  const state = initialDialing(
    { self: 'me', remembered: peers(50), rendezvous: [{ peer: 'agent', addresses: ['/r'] }] },
    START,
  )
  const { effects } = play(state, [
    [0, { type: 'tick' }],
    [10, { type: 'tick' }],
  ])
  expect(dialsOf(effects)).toHaveLength(DEFAULT_DIALING_OPTIONS.maxDials)
  expect(dialsOf(effects)[0]).toBe('agent')
})

test('an unresponsive peer is dialed with backoff', () => {
  let state = initialDialing({ self: 'me', remembered: peers(1), rendezvous: [] }, START)
  const tries: number[] = []
  for (let at = 0; at < 20_000; at += 100) {
    const step = nextDialing(state, { type: 'tick' }, START + at)
    state = step.state
    if (dialsOf(step.effects).length === 0) continue
    tries.push(at)
    state = nextDialing(state, { type: 'dial-failed', peer: 'p0' }, START + at).state
  }
  const waits = tries.slice(1).map((at, index) => at - (tries[index] ?? 0))
  expect(waits.length).toBeGreaterThanOrEqual(3)
  expect(waits).toEqual(waits.toSorted((left, right) => left - right))
})

test('after a 26-hour partition, lost peers are forgotten and the rendezvous is still dialed every 30 s', () => {
  const start = { self: 'me', remembered: peers(1), rendezvous: [{ peer: 'agent', addresses: ['/r'] }] }
  let state = initialDialing(start, START)
  let dials = 0
  for (let at = 0; at < 26 * HOUR_MS; at += 10_000) {
    const step = nextDialing(state, { type: 'tick' }, START + at)
    state = step.state
    for (const peer of dialsOf(step.effects)) {
      if (at >= 25 * HOUR_MS && peer === 'agent') dials += 1
      state = nextDialing(state, { type: 'dial-failed', peer }, START + at).state
    }
  }
  expect([...state.candidates.keys()]).toEqual(['agent'])
  expect(dials).toBeGreaterThanOrEqual(85)
})

test('the list is bounded, and is stored without rendezvous points', () => {
  const start = { self: 'me', remembered: [], rendezvous: [{ peer: 'agent', addresses: ['/r'] }] }
  const learned = peers(400).map(({ peer, addresses }, index) => [index, { type: 'learned', peer, addresses }] as const)
  const { state, effects } = play(initialDialing(start, START), [...learned, [20_000, { type: 'tick' }]])
  expect(state.candidates.size).toBe(DEFAULT_DIALING_OPTIONS.maxPeers)
  expect(effects.some(({ type }) => type === 'persist')).toBe(true)
  expect(rememberedPeers(state).some(({ peer }) => peer === 'agent')).toBe(false)
})

test('with enough connections only lost peers are dialed', () => {
  const start = initialDialing({ self: 'me', remembered: [], rendezvous: [] }, START)
  const joined = peers(8).map(({ peer }) => [0, { type: 'connected', peer }] as const)
  const { effects } = play(start, [
    ...joined,
    [1, { type: 'learned', peer: 'x', addresses: ['/x'] }],
    [40_000, { type: 'tick' }],
  ])
  expect(dialsOf(effects)).toEqual([])
})

test('a relayed peer is dialed with backoff until there is a direct connection', () => {
  let state = initialDialing({ self: 'me', remembered: [], rendezvous: [] }, START)
  const take = (at: number, event: DialingEvent) => {
    const step = nextDialing(state, event, START + at)
    state = step.state
    return dialsOf(step.effects)
  }
  take(0, { type: 'learned', peer: 'far', addresses: ['/far'] })
  take(0, { type: 'connected', peer: 'far' })
  take(0, { type: 'routed', peer: 'far', isRelayed: true })
  const tries: number[] = []
  for (let at = 1_000; at < HOUR_MS; at += 1_000) {
    if (!take(at, { type: 'tick' }).includes('far')) continue
    tries.push(at)
    take(at + 500, { type: 'dial-failed', peer: 'far' })
  }
  const waits = tries.slice(1).map((at, index) => at - (tries[index] ?? 0))
  expect(tries[0]).toBeLessThan(35_000)
  expect(Math.max(...waits)).toBeGreaterThan(200_000)
  expect(Math.max(...waits)).toBeLessThan(400_000)

  take(HOUR_MS, { type: 'routed', peer: 'far', isRelayed: false })
  for (let at = HOUR_MS; at < 2 * HOUR_MS; at += 1_000) expect(take(at, { type: 'tick' })).toEqual([])
  take(2 * HOUR_MS, { type: 'disconnected', peer: 'far' })
  const back = [1_000, 2_000].flatMap((at) => take(2 * HOUR_MS + at, { type: 'tick' }))
  expect(back).toEqual(['far'])
})

test('peer exchange returns early members about as often as later ones', () => {
  const shared = new Map<string, number>()
  let state = initialDialing({ self: 'agent', remembered: [], rendezvous: [] }, START)
  for (let count = 0; count < 600; count++) {
    const peer = `p${count}`
    state = nextDialing(state, { type: 'learned', peer, addresses: ['/a'] }, START).state
    state = nextDialing(state, { type: 'connected', peer }, START).state
    for (const one of peersToShare(state, peer, 16, (other) => other !== peer)) {
      shared.set(one.peer, (shared.get(one.peer) ?? 0) + 1)
    }
  }
  const times = (from: number) => Array.from({ length: 50 }, (_, index) => shared.get(`p${from + index}`) ?? 0)
  const sum = (list: readonly number[]) => list.reduce((all, one) => all + one, 0)
  expect(sum(times(0))).toBeLessThan(1.5 * sum(times(200)))
  expect(Math.max(...shared.values())).toBeLessThan(3 * (sum([...shared.values()]) / shared.size))
})

test('with few known peers, all are returned except rendezvous points and peers without an address', () => {
  const rendezvous = [{ peer: 'r', addresses: ['/r'] }]
  let state = initialDialing({ self: 'me', remembered: [], rendezvous }, START)
  for (const peer of ['p', 'q']) state = nextDialing(state, { type: 'learned', peer, addresses: ['/a'] }, START).state
  state = nextDialing(state, { type: 'connected', peer: 'inbound' }, START).state
  const shared = peersToShare(state, 'newcomer', 16, () => true)
  expect(shared.map(({ peer }) => peer).toSorted()).toEqual(['p', 'q'])
})
