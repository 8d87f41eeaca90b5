import { clusterWishOf } from '@muster/cloud-agent/deployments/cluster-wish.ts'
import { endingWords } from '@muster/cloud-agent/exchange/cluster-report.ts'
import { changePlaces, type ServiceWish } from '@muster/cloud-agent/places/change-places.ts'
import type { Place } from '@muster/cloud-agent/places/place.ts'
import { expect, test } from 'vitest'
import { sampleDeployment } from '../deployments/sample-deployment.ts'
import { SAMPLE_CLUSTER, SAMPLE_FACTS, SAMPLE_SERVICE, samplePlace } from './sample-place.ts'

const joined = (slot: number) => samplePlace({ slot: { slot }, phase: 'joined', peer: `peer ${slot}` })

/** Numbers of the machines that are asked to leave. */
function leaving(wish: Pick<ServiceWish, 'count' | 'awaited'> & Partial<ServiceWish>, places: readonly Place[]) {
  const services = [{ ...SAMPLE_SERVICE, ...wish }]
  const { news } = changePlaces(
    { cluster: SAMPLE_CLUSTER, cloud: 'here', services, drained: new Set() },
    places,
    SAMPLE_FACTS,
  )
  return news.map(({ place }) => places.find(({ name }) => name === place)?.slot.slot)
}

test('machines whose successors are in another cloud leave as those join, with the highest numbers first', () => {
  const places = [joined(0), joined(1), joined(2), samplePlace({ slot: { slot: 3 }, phase: 'booting' })]
  expect(leaving({ count: 0, awaited: 3 }, places)).toEqual([3])
  expect(leaving({ count: 0, awaited: 2 }, places.slice(0, 3))).toEqual([2])
  expect(leaving({ count: 0, awaited: 0 }, places)).toEqual([3, 2, 1, 0])
  expect(leaving({ count: 2, awaited: 0 }, places.slice(0, 3))).toEqual([2])
  // A service that has left this cloud has no build here.
  expect(leaving({ count: 0, awaited: 2, build: 'none' }, places.slice(0, 3))).toEqual([2])
})

test('a machine that boots stays while another one of the same service still waits for its cloud', () => {
  const places = [0, 1, 2].map((slot) => samplePlace({ slot: { slot }, phase: slot === 0 ? 'wanted' : 'booting' }))
  expect(leaving({ count: 2, awaited: 0 }, places)).toEqual([0])
  expect(leaving({ count: 1, awaited: 0 }, places)).toEqual([0, 2])
})

test('a machine that its queue names as idle leaves before others that wait or boot', () => {
  const places = [
    joined(0),
    joined(1),
    samplePlace({ slot: { slot: 2 }, phase: 'booting' }),
    samplePlace({ slot: { slot: 3 } }),
  ]
  expect(leaving({ count: 3, awaited: 0, idle: new Set([0]) }, places)).toEqual([0])
})

test('a machine gives way to a new one only when that may be started', () => {
  const services = [{ ...SAMPLE_SERVICE, isFixed: true, isSingle: true, count: 1, build: 'new' }]
  const wish = { cluster: SAMPLE_CLUSTER, cloud: 'here', services, drained: new Set<string>() }
  const eventsWhen = (isHeld: boolean) =>
    changePlaces(wish, [joined(0)], { ...SAMPLE_FACTS, isHeld: () => isHeld }).news.map(({ event }) => event.type)
  expect([eventsWhen(false), eventsWhen(true)]).toEqual([['drain'], []])
})

test('a worker that drains since its cloud is left says so, and can be taken back like any that is too many', () => {
  const endingsIn = (leaving: readonly string[]) => {
    const deployment = sampleDeployment({
      definition: { services: [{ name: 'worker', kind: 'scalable' }], clouds: [] },
      leaving,
    })
    const wish = clusterWishOf(deployment, { flavors: [], hasSpot: false }, () => 0)
    const { news } = changePlaces(wish, [samplePlace({ slot: { cloud: 'here' }, phase: 'joined' })], SAMPLE_FACTS)
    return news.flatMap(({ event }) => (event.type === 'drain' ? [event.ending.reason, endingWords(event.ending)] : []))
  }
  expect(endingsIn(['here'])).toEqual(['unwanted', 'the workers are moved out of here'])
  expect(endingsIn(['there'])).toEqual(['unwanted', 'no longer needed'])
})
