import { NO_LIMIT } from '@muster/cloud-agent/places/limits.ts'
import { endingOf, type Place } from '@muster/cloud-agent/places/place.ts'
import { usageOf } from '@muster/cloud-agent/places/usage.ts'
import { answerHead, type HeadQuestion } from '@muster/cloud-agent/scaling/answer-head.ts'
import { roomOfUser } from '@muster/cloud-agent/scaling/most-machines.ts'
import { openScalingTargets } from '@muster/cloud-agent/scaling/scaling-targets.ts'
import { deploymentInPhase } from '@muster/cloud-agent/scaling/spare-cloud.ts'
import type { MemberView } from '@muster/mesh/mesh.ts'
import type { ScaleAnswer, ScaleRequest } from '@muster/protocol/wire/scaling.ts'
import { beforeEach, describe, expect, test } from 'vitest'
import { sampleDeployment } from '../deployments/sample-deployment.ts'
import { machines } from '../deployments/signed-deployment.ts'
import { samplePlace } from '../places/sample-place.ts'
import { createMemoryFacts } from './memory-facts.ts'

const DEPLOYMENT = sampleDeployment({
  definition: {
    services: [
      { name: 'head', kind: 'singleton', demand: { source: 'slurm' } },
      { name: 'worker', kind: 'scalable', max: 9 },
    ],
    clouds: [{ name: 'here' }],
  },
  machines: [machines('head', 1), machines('worker', 0)],
})
const member = (peer: string, service: string, generation: number) =>
  ({ peer, slot: { service, cloud: 'here', slot: 0, generation } }) as MemberView
const MEMBERS = [member('former head', 'head', 1), member('head', 'head', 2), member('worker', 'worker', 5)]
const NOW = 1_000_000
const ROOM = 5
const OFFER = {
  flavors: [{ id: 'small', name: 'small', memoryMiB: 4096, price: { amount: 2, currency: 'EUR' } }],
  images: [],
  room: { instances: ROOM },
} as unknown as HeadQuestion['offer']

let said: string[] = []
let targets = openScalingTargets(createMemoryFacts())
beforeEach(() => {
  said = []
  targets = openScalingTargets(createMemoryFacts())
})

function ask(peer: string, request: ScaleRequest, change: Partial<HeadQuestion> = {}): ScaleAnswer {
  return answerHead(request, peer, {
    deployment: DEPLOYMENT,
    number: 1,
    members: MEMBERS,
    targets,
    places: [],
    offer: undefined,
    isReady: true,
    isLost: () => false,
    bootLimitMs: 900_000,
    whyWaiting: () => undefined,
    whyHeld: () => undefined,
    backoffOf: () => undefined,
    now: NOW,
    onTargets: (text) => void said.push(text),
    onRefused: () => undefined,
    ...change,
  })
}

const wish = (number: number, count: number): ScaleRequest => ({
  number,
  targets: [{ service: 'worker', count, idle: [], why: ['jobs wait for 8 slots'] }],
})

describe('the head of a cluster', () => {
  test('says how many machines there shall be, each time by the last answer', () => {
    expect(ask('head', wish(1, 4))).toMatchObject({ number: 2, services: [{ coming: 4, allowed: 4 }] })
    expect(ask('head', wish(1, 7), { number: 2 }).number).toBe(3)
    expect(targets.of('clu_1')?.targets[0]?.count).toBe(4)
    expect(said).toEqual(['the queue needs 4 of worker here instead of 0: jobs wait for 8 slots'])
  })

  test.each(['worker', 'former head', 'stranger'])('is nobody else: a %s is refused and changes nothing', (peer) => {
    expect(() => ask(peer, wish(1, 4))).toThrow('Only the head of this cluster')
    expect(targets.of('clu_1')).toBeUndefined()
  })

  test('tells that its queue cannot be read: one event of trouble names the program, however often it is said', () => {
    const events: unknown[] = []
    const onTargets: HeadQuestion['onTargets'] = (text, isTrouble) => void events.push({ text, isTrouble })
    const trouble = 'squeue cannot read the queue: it did not end in time'
    const troubled = { ...wish(1, 0), trouble }
    for (const request of [troubled, troubled, wish(1, 0)]) ask('head', request, { onTargets })
    expect(events).toEqual([{ text: trouble, isTrouble: true }])
    ask('head', troubled, { onTargets })
    expect(events).toHaveLength(2)
  })

  test('hears which machines of its queue are surely gone, also those that went before it came', () => {
    const { services } = DEPLOYMENT.definition
    const place = (slot: number, phase: Place['phase']) =>
      samplePlace({ cluster: 'clu_1', slot: { slot }, phase, address: `10.0.0.${slot}` })
    const places = [place(1, 'gone'), place(2, 'gone'), place(3, 'deleting'), place(4, 'joined')]
    for (const after of places) targets.gone.learn({ before: undefined, after }, services)
    // Another machine has the address of one that is gone.
    const present = [...places.slice(2), samplePlace({ slot: { slot: 5 }, phase: 'joined', address: '10.0.0.2' })]
    const unheard = ['10.0.0.1', '10.0.0.2', '10.0.0.3', '10.0.0.4', '192.0.2.1']
    expect(ask('head', { unheard }, { places: present }).gone).toEqual(['10.0.0.1'])
    expect(ask('head', {}, { places: present }).gone).toBeUndefined()
  })

  test('hears of no worker that is about to leave, as it wishes', () => {
    const places = [1, 2, 3].map((slot) => samplePlace({ slot: { slot }, phase: 'joined' }))
    expect(ask('head', wish(1, 2), { places }).services).toMatchObject([{ live: 2, coming: 0, allowed: 3 }])
  })

  test('has no say where nobody owns a queue', () => {
    const services = DEPLOYMENT.definition.services.map(({ demand: _, ...service }) => service)
    const deployment = { ...DEPLOYMENT, definition: { ...DEPLOYMENT.definition, services } }
    expect(() => ask('head', wish(1, 4), { deployment })).toThrow('Only the head of this cluster')
  })

  test('hears at once when the owner wants no more machines', () => {
    const whyHeld: HeadQuestion['whyHeld'] = (service, price) => `${service} at ${price?.amount}: budget spent`
    expect(ask('head', {}, { offer: OFFER, whyHeld }).services).toMatchObject([
      { price: 2, refusal: 'worker at 2: budget spent' },
    ])
  })

  test('hears how much memory the chosen flavor has', () => {
    expect(ask('head', {}, { offer: OFFER }).services).toMatchObject([{ memoryMiB: 4096 }])
  })

  test('hears how many machines there can be at once, by the narrowest limit, and with how many the cloud was full', () => {
    const places = [
      samplePlace({ phase: 'joined', instance: 'vm-1' }),
      samplePlace({ slot: { slot: 1 }, phase: 'asked' }),
    ]
    const stateWith = (change: Partial<HeadQuestion>) => ask('head', {}, { places, ...change }).services[0]
    expect(stateWith({})).not.toHaveProperty('most')
    expect(stateWith({ offer: OFFER })?.most).toBe(2 + ROOM)
    expect(stateWith({ offer: OFFER, places: [samplePlace({ phase: 'deleting' })] })?.most).toBe(ROOM)
    const taken = places.reduce((sum, { size }) => sum + size.memoryMiB, 0)
    const user = { account: 'guest', allowance: { ...NO_LIMIT, memoryMiB: taken + 10_000 } }
    const ledger = { places: new Map(places.map((place) => [place.name, place])), spending: new Map() }
    const ownRoom = roomOfUser(user, () => usageOf(ledger, NOW, () => user))
    expect(stateWith({ offer: OFFER, ownRoom })?.most).toBe(2 + 2)
    expect(stateWith({ backoffOf: () => ({ since: NOW, code: 'quota', words: 'no more' }) })?.fullWith).toBe(1)
    expect(stateWith({ backoffOf: () => ({ since: 0, code: 'auth', words: 'who?' }) })?.fullWith).toBeUndefined()
  })

  test('hears of no room that is meant for machines to come', () => {
    expect(ask('head', {}, { offer: OFFER }).room).toBe(ROOM)
    expect(ask('head', wish(1, 2), { offer: OFFER }).room).toBe(ROOM - 2)
    const wanted = samplePlace({ phase: 'wanted', since: NOW })
    expect(ask('head', {}, { offer: OFFER, places: [wanted] }).room).toBe(ROOM - 2)
  })

  test('hears how many machines there are, and why the cloud makes no more', () => {
    const place = (slot: number, change: Partial<Place>) => samplePlace({ slot: { slot }, ...change })
    const places = [
      place(0, { phase: 'joined' }),
      place(1, { phase: 'booting' }),
      place(2, { phase: 'draining', ending: endingOf('unwanted') }),
      place(3, { phase: 'wanted', since: NOW - 60_000 }),
      place(4, { phase: 'wanted', since: NOW }),
      place(5, { phase: 'joined', maintenance: 'drained' }),
    ]
    const answer = ask('head', {}, { places, whyWaiting: () => 'quota: no more instances' })
    expect(answer.services).toEqual([
      {
        service: 'worker',
        live: 1,
        coming: 2,
        draining: 1,
        drained: 1,
        allowed: 4,
        refusal: 'quota: no more instances',
      },
    ])
    expect(answer.machines).toBe(5)
  })

  test('counts no machine that was lost: another one is on its way in its place', () => {
    const places = [
      samplePlace({ slot: { slot: 0 }, phase: 'joined', peer: 'lost' }),
      samplePlace({ slot: { slot: 0, generation: 2 }, phase: 'booting' }),
    ]
    const { services } = ask('head', {}, { places, isLost: ({ peer }) => peer === 'lost' })
    expect(services).toMatchObject([{ live: 0, coming: 1 }])
  })

  test('hears at once that the cloud is full, and of other trouble when it lasts', () => {
    const refusalAfter = (ms: number, code: 'quota' | 'throttled') => {
      const backoff = { since: NOW - ms, code, words: 'no' } as const
      return ask('head', {}, { backoffOf: () => backoff }).services[0]?.refusal
    }
    expect(refusalAfter(0, 'quota')).toBe('quota: no')
    expect([30_000, 31_000].map((ms) => refusalAfter(ms, 'throttled'))).toEqual([undefined, 'throttled: no'])
  })

  test('opens and closes a cloud that others can spare; the next head hears of it', () => {
    const services = [...DEPLOYMENT.definition.services, { name: 'proxy', kind: 'per-cloud' } as const]
    const clouds = [{ name: 'home' }, { name: 'here' }]
    const deployment = {
      ...DEPLOYMENT,
      definition: { services, clouds },
      machines: [{ ...machines('head', 1), cloud: 'home' }, machines('proxy', 0), machines('worker', 0)],
    }
    expect(ask('head', {}, { deployment }).phase).toMatchObject({ state: 'closed' })
    const phase = { state: 'opening', since: NOW, failures: 0, why: 'opened here: 5 machines found no room' } as const
    expect(ask('head', { ...wish(1, 0), phase }, { deployment }).phase).toEqual(phase)
    expect(
      ask('head', { ...wish(1, 0), phase: { ...phase, state: 'closed' } }, { deployment, number: 2 }).phase,
    ).toEqual(phase)
    expect(said).toEqual([phase.why])
    const proxies = () => deploymentInPhase(deployment, targets.of('clu_1')).machines[1]?.count
    expect(proxies()).toBe(1)
    ask('head', { ...wish(2, 0), phase: { ...phase, state: 'closed' } }, { deployment, number: 2 })
    expect(proxies()).toBe(0)
    const withHead = { ...deployment, machines: [machines('head', 1), machines('proxy', 1)] }
    expect(ask('head', {}, { deployment: withHead }).phase).toBeUndefined()
  })
})
