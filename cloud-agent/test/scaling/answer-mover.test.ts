import type { Place } from '@muster/cloud-agent/places/place.ts'
import { answerMover } from '@muster/cloud-agent/scaling/answer-mover.ts'
import { openScalingTargets } from '@muster/cloud-agent/scaling/scaling-targets.ts'
import type { MoveWish } from '@muster/protocol/wire/assignments.ts'
import type { ClusterService } from '@muster/protocol/wire/clusters.ts'
import { expect, test } from 'vitest'
import { SAMPLE_CLUSTER, samplePlace } from '../places/sample-place.ts'
import { createMemoryFacts } from './memory-facts.ts'

const WORKER: ClusterService = { name: 'worker', kind: 'scalable' }
const HEAD: ClusterService = { name: 'head', kind: 'singleton', demand: { source: 'slurm' } }
const worker = (slot: number, phase: Place['phase'] = 'joined') => samplePlace({ slot: { slot }, phase })

function open(...services: readonly ClusterService[]) {
  const scaling = openScalingTargets(createMemoryFacts())
  const places = [worker(0), worker(1), worker(2)]
  const say = (slot: number, wish: MoveWish | undefined) =>
    scaling.wishes.hear(worker(slot), wish, { service: () => services[0], places: () => places, now: 0 })
  const answer = (slot: number, now = 0) => answerMover(worker(slot), { scaling, services, places: () => places, now })
  return { scaling, places, say, answer }
}

test('a worker is told what the head has said of its replacement, for as long as that is fresh', () => {
  const { scaling, say, answer } = open(WORKER, HEAD)
  for (const slot of [0, 1, 2]) say(slot, {})
  const requests = { replacing: [0], noRoom: [1] }
  scaling.take(SAMPLE_CLUSTER, {
    generation: 0,
    at: 0,
    targets: [{ service: 'worker', count: 3, idle: [], requests, why: [] }],
  })
  expect([0, 1, 2].map((slot) => answer(slot)?.state)).toEqual(['replacing', 'no-room', 'accepted'])
  expect(answer(0, 600_000)).toEqual({ state: 'accepted' })
  say(0, undefined)
  expect(answer(0)).toBeUndefined()
})

test('without a queue, its replacement is on its way once a machine boots here', () => {
  const { places, say, answer } = open(WORKER)
  say(0, {})
  places.push(worker(3, 'wanted'))
  expect(answer(0)).toEqual({ state: 'accepted' })
  places.push(worker(4, 'booting'))
  expect(answer(0)).toEqual({ state: 'replacing' })
})

test('one that has to wait, or is refused, is told why', () => {
  const { say, answer } = open(WORKER)
  for (const slot of [3, 4, 5, 6, 7, 0]) say(slot, {})
  expect(answer(0)).toEqual({ state: 'deferred', why: expect.stringContaining('too many workers') })
  const pilots = open({ ...WORKER, vacuum: true })
  pilots.say(0, {})
  expect(pilots.answer(0)).toEqual({ state: 'refused', why: 'a pilot that is to go switches itself off' })
})
