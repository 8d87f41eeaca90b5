import type { PeerId } from '@muster/mesh/internal/trust/membership.ts'
import { MINUTE_MS } from '@muster/protocol/time/units.ts'
import type { Tampering } from './machine.ts'
import { createWorld, type World, type WorldOptions } from './world.ts'

/** A run with one fault. Returns the problems found. */
export type Scenario = (tampering?: Tampering) => readonly string[]

/** Returns a cluster that has finished starting, with its notices cleared. */
export function settledWorld(options: WorldOptions): World {
  const world = createWorld(options)
  world.advance(MINUTE_MS)
  world.notices.length = 0
  return world
}

/** Lists the live members that were declared gone, and by whom. */
export function falseGone(world: World): readonly string[] {
  return world.notices.flatMap(({ observer, effect }) =>
    effect.type === 'status-changed' && effect.to === 'gone' && world.node(effect.peer).life === 'up'
      ? [`${observer} called ${effect.peer} gone`]
      : [],
  )
}

function settled(seed: number, workersPerCloud: number, tampering: Tampering | undefined): World {
  return settledWorld({ seed, workersPerCloud, ...(tampering === undefined ? {} : { tampering }) })
}

/** A member's responses to three others are lost. It learns of the suspicion and refutes it through the rest. */
export const halfCutMember: Scenario = (tampering) => {
  const world = settled(71, 12, tampering)
  const victim = 'a-proxy-0'
  for (const peer of [...world.network.connectionsOf(victim)].filter((one) => one.includes('worker')).slice(0, 2)) {
    world.network.links.cutOneWay(victim, peer)
  }
  world.network.links.cutOneWay(victim, 'a-agent')
  world.network.links.cutOneWay(victim, 'a-head')
  world.advance(3 * MINUTE_MS)
  return falseGone(world).filter((one) => one.startsWith('a-agent') || one.startsWith('a-head'))
}

/** A new member discovers every service within three seconds. */
export const lateJoiner: Scenario = (tampering) => {
  const world = settled(72, 6, tampering)
  const joined = world.add('worker', { cloud: 'b', service: 'worker', slot: 77, generation: 0 })
  world.advance(3_000)
  const endpoints = world.node(joined).member.resolve('proxy', world.times(joined))
  return ['b-proxy-0', 'a-proxy-0'].filter((owner) => !endpoints.some((one) => one.owner === owner))
}

/** Two partitioned halves rejoin within a minute. */
export function longSplit(hours: number, workersPerCloud: number): Scenario {
  return (tampering) => {
    const took = rejoinMs(hours, workersPerCloud, tampering)
    return took <= MINUTE_MS ? [] : [`one again after ${took} ms`]
  }
}

/** Returns the milliseconds from the end of a partition until all followers see each other, up to two minutes. */
export function rejoinMs(hours: number, workersPerCloud: number, tampering?: Tampering): number {
  const world = settled(51, workersPerCloud, tampering)
  world.network.links.split([world.ofCloud('b')])
  for (let minute = 0; minute < hours * 60; minute++) {
    world.advance(MINUTE_MS)
    world.notices.length = 0
  }
  world.network.links.heal()
  const healedAt = world.now()
  const known = ['a-agent', 'b-agent', 'a-proxy-0', 'b-proxy-0', 'a-head', 'coordinator']
  const isOne = () =>
    known.every((id) => known.every((peer) => id === peer || world.node(id).member.statusOf(peer) === 'alive'))
  while (!isOne() && world.now() - healedAt < 2 * MINUTE_MS) world.advance(250)
  return world.now() - healedAt
}

/** Returns the milliseconds until each observer declares the peer gone, or Infinity if it takes over a minute. */
export function timesToGone(world: World, peer: PeerId, observers: readonly PeerId[]): readonly number[] {
  const start = world.now()
  const timeOf = (observer: PeerId) => {
    const seen = world.notices.find(
      (one) =>
        one.observer === observer &&
        one.at >= start &&
        one.effect.type === 'status-changed' &&
        one.effect.peer === peer &&
        one.effect.to === 'gone',
    )
    return (seen?.at ?? Number.POSITIVE_INFINITY) - start
  }
  while (world.now() < start + MINUTE_MS && !observers.every((one) => Number.isFinite(timeOf(one)))) {
    world.advance(1_000)
  }
  return observers.map(timeOf)
}

/** A silent host is detected by its followers within 13 seconds. */
export const silentHost: Scenario = (tampering) => {
  const world = settled(73, 12, tampering)
  world.kill('a-worker-3', 'silent')
  const late = timesToGone(world, 'a-worker-3', ['a-agent', 'a-head']).filter((ms) => ms > 13_000)
  return late.map((ms) => `known after ${ms} ms`)
}

/**
 * A small cluster is partitioned while its coordinator is down. A minute later, neither side may still see the other
 * side's servers as alive. Each side has few witnesses, and most of the first probe proxies are across the partition.
 * Uses many seeds, because only about one connection graph in twenty makes this hard.
 */
export function smallCut(workersPerCloud: number): Scenario {
  return (tampering) =>
    Array.from({ length: 96 }, (_, at) => at + 1).flatMap((seed) => {
      const world = settled(seed, workersPerCloud, tampering)
      world.kill('coordinator', 'crashed')
      world.network.links.split([world.ofCloud('b')])
      world.advance(MINUTE_MS)
      const sides = [
        ['a-agent', 'a-proxy-0', 'a-head'],
        ['b-agent', 'b-proxy-0'],
      ]
      return sides.flatMap((observers, side) =>
        observers.flatMap((observer) =>
          (sides[1 - side] ?? [])
            .filter((peer) => world.node(observer).member.statusOf(peer) === 'alive')
            .map((peer) => `seed ${seed}: to ${observer} ${peer} is alive`),
        ),
      )
    })
}

/**
 * A server dies whose only neighbor is its cloud agent. The agent's probe proxies are mostly workers, whose suspicions
 * do not reach other clouds. A minute later, the servers there must see it as gone.
 */
export const loneWitness: Scenario = (tampering) =>
  [1, 2, 3, 4].flatMap((seed) => {
    const world = settled(seed, 8, tampering)
    const victim = world.add('fixed', { cloud: 'a', service: 'proxy', slot: 1, generation: 0 })
    for (const id of world.nodes.keys()) if (id !== 'a-agent') world.network.links.cut(victim, id)
    world.advance(MINUTE_MS)
    world.kill(victim, 'crashed')
    world.advance(MINUTE_MS)
    return ['b-agent', 'b-proxy-0']
      .filter((observer) => world.node(observer).member.statusOf(victim) !== 'gone')
      .map((observer) => `seed ${seed}: to ${observer} ${victim} is not gone`)
  })

/** An observer with all its links cut declares nobody gone and reports that it is unhealthy. */
export const sickObserver: Scenario = (tampering) => {
  const world = settled(41, 25, tampering)
  world.network.links.split([['a-agent']])
  world.advance(5 * MINUTE_MS)
  const own = world.notices.filter(({ observer }) => observer === 'a-agent')
  const isReported = own.some(({ effect }) => effect.type === 'isolated' && effect.cloud === 'a')
  return [...falseGone(world).filter((one) => one.startsWith('a-agent')), ...(isReported ? [] : ['it did not say so'])]
}

/** An observer that was paused draws no conclusions from the silence. */
export const standstill: Scenario = (tampering) => {
  const world = settled(42, 25, tampering)
  world.freeze('a-agent')
  world.advance(5 * MINUTE_MS)
  world.thaw('a-agent')
  world.advance(MINUTE_MS)
  const own = world.notices.filter(({ observer }) => observer === 'a-agent')
  const gone = falseGone(world).filter((one) => one.startsWith('a-agent'))
  return [...gone, ...(own.some(({ effect }) => effect.type === 'resumed') ? [] : ['it did not notice'])]
}

/** No live member is declared gone during a period of heavy packet loss. */
export function heavyLoss(share: number, minutes: number, workersPerCloud: number, seed = 22): Scenario {
  return (tampering) => {
    const world = settled(seed, workersPerCloud, tampering)
    world.network.links.setLoss(share)
    world.advance(minutes * MINUTE_MS)
    return falseGone(world)
  }
}

/** Starts machines in one cloud within a minute, and returns those that have not found their proxy 30 seconds later. */
export function joinStorm(seed: number, count: number): { readonly world: World; readonly unready: readonly PeerId[] } {
  const world = createWorld({ seed, clouds: ['a'], workersPerCloud: count, startWithinMs: MINUTE_MS })
  world.advance(1.5 * MINUTE_MS)
  const agent = world.node('a-agent').member
  const isReady = (id: PeerId) => {
    const [first] = world.node(id).member.resolve('proxy', world.times(id))
    return first?.owner === 'a-proxy-0' && (id === 'a-agent' || agent.statusOf(id) === 'alive')
  }
  return { world, unready: [...world.nodes.keys()].filter((id) => !isReady(id)) }
}

/** Measures how long workers keep using a dead proxy, and how long until all use its replacement. */
export function movedProxy(
  seed: number,
  how: 'crashed' | 'silent',
): { readonly leftMs: number; readonly backMs: number } {
  const world = settled(seed, 12, undefined)
  const workers = world.ofCloud('b').filter((id) => id.includes('worker'))
  const usersOf = (owner: PeerId) =>
    workers.filter((id) => world.node(id).member.resolve('proxy', world.times(id))[0]?.owner === owner).length
  world.kill('b-proxy-0', how)
  const leftMs = waitFor(world, () => usersOf('b-proxy-0') === 0)
  world.advance(3 * MINUTE_MS)
  const moved = world.add('fixed', { cloud: 'b', service: 'proxy', slot: 0, generation: 1 })
  return { leftMs, backMs: waitFor(world, () => usersOf(moved) === workers.length) }
}

/** Returns the milliseconds until the condition is true, or Infinity if it takes over two minutes. */
export function waitFor(world: World, isSo: () => boolean): number {
  const start = world.now()
  while (!isSo()) {
    if (world.now() - start > 2 * MINUTE_MS) return Number.POSITIVE_INFINITY
    world.advance(100)
  }
  return world.now() - start
}
