import { clusterTag, placeName } from '@muster/cloud-agent/cloud/place-name.ts'
import { EMPTY_LEDGER, type Ledger, type LedgerEvent, nextLedger } from '@muster/cloud-agent/places/ledger.ts'
import { DEFAULT_LIMITS } from '@muster/cloud-agent/places/limits.ts'
import { nextPlace, type PlaceEvent } from '@muster/cloud-agent/places/next-place.ts'
import { endingOf, type Place } from '@muster/cloud-agent/places/place.ts'
import type { Slot } from '@muster/mesh/mesh.ts'
import { describe, expect, test } from 'vitest'
import { SAMPLE_SERVICE, samplePlace } from './sample-place.ts'

const RULES = {
  now: 1000,
  chance: 0,
  bootLimitMs: 900_000,
  silenceLimitMs: 180_000,
  isCreateRepeatable: true,
  agent: 'me',
  limits: DEFAULT_LIMITS,
}

const INSTANCE = {
  id: 'vm',
  mark: undefined,
  state: 'running',
  failure: undefined,
  addresses: [],
  createdAt: 0,
} as const

test('a machine that is to go is asked again in time, however often it is listed', () => {
  const ending = endingOf('unwanted')
  const place = samplePlace({ phase: 'deleting', instance: 'vm', ending, dueAt: 5000, tries: 4 })
  const rules = { ...RULES, now: 4000 }
  const listed = nextPlace(place, { type: 'seen', instance: INSTANCE }, rules).place
  expect(nextPlace(listed, { type: 'due' }, { ...rules, now: 5000 }).effects).toEqual(['remove'])
})

test('a list that shows nothing new changes no place, so that none is written to the disk again', () => {
  const place = samplePlace({ phase: 'joined', peer: 'a', instance: 'vm' })
  const ledger = { ...EMPTY_LEDGER, places: new Map([[place.name, place]]) }
  const instance = { ...INSTANCE, mark: { name: place.name, agent: RULES.agent } }
  const step = nextLedger(ledger, { type: 'listed', instances: [instance] }, RULES)
  expect(step.changes).toEqual([])
  expect(step.ledger.places).toBe(ledger.places)
})

/** Scopes that wait after the cloud has shown the machine of a place as broken. */
function backoffsAfterFailure(place: Partial<Place>): readonly string[] {
  const broken = samplePlace({ instance: 'vm', ...place })
  const failure = { code: 'unavailable', words: 'its host has died' } as const
  const instance = { ...INSTANCE, state: 'failed', failure } as const
  const event: LedgerEvent = { type: 'place', news: { place: broken.name, event: { type: 'seen', instance } } }
  const { ledger } = nextLedger({ ...EMPTY_LEDGER, places: new Map([[broken.name, broken]]) }, event, RULES)
  expect(ledger.places.get(broken.name)?.phase).toBe('deleting')
  return [...ledger.backoffs.keys()]
}

test('a machine that breaks on its way makes others wait; one that had worked is replaced at once', () => {
  expect(backoffsAfterFailure({ phase: 'booting' })).toEqual(['cloud'])
  expect(backoffsAfterFailure({ phase: 'joined', peer: 'peer' })).toEqual([])
})

test('in a full account, a silent machine makes room for the next one at once', () => {
  const [silent, heard] = [0, 1].map((slot) =>
    samplePlace({ slot: { slot }, phase: 'joined', peer: 'a', instance: 'vm' }),
  )
  const backoff = { since: 0, until: 900_000, failures: 1, code: 'quota', words: 'full' } as const
  const places = new Map(
    [silent, heard].flatMap((place) => (place === undefined ? [] : [[place.name, place] as const])),
  )
  const name = silent?.name ?? ''
  const rules = { ...RULES, now: 200_000 }
  const hear = (backoffs: Ledger['backoffs']) =>
    nextLedger(
      { ...EMPTY_LEDGER, places, backoffs },
      { type: 'silence', silent: new Map([[name, 10_000]]), doubted: new Map() },
      rules,
    ).ledger
  expect(hear(new Map()).places.get(name)?.phase).toBe('joined')
  const full = hear(new Map([['quota', backoff]]))
  expect(full.places.get(name)?.phase).toBe('deleting')
  const gone: LedgerEvent = { type: 'place', news: { place: name, event: { type: 'confirmed-gone', instance: 'vm' } } }
  expect(nextLedger(full, gone, rules).ledger.backoffs.get('quota')?.until).toBe(rules.now)
})

/** An agent with ten members that is told at each minute how many of them it has missed since the begin. */
function afterSilence(minutes: readonly (readonly [minute: number, silent: number, doubted: number])[]) {
  const members = Array.from({ length: 10 }, (_, slot) =>
    samplePlace({ slot: { slot }, phase: 'joined', peer: `peer ${slot}`, instance: `vm ${slot}` }),
  )
  const since = (from: number, count: number) => new Map(members.slice(from, from + count).map(({ name }) => [name, 0]))
  let ledger: Ledger = { ...EMPTY_LEDGER, places: new Map(members.map((place) => [place.name, place])) }
  for (const [minute, silent, doubted] of minutes) {
    const event = { type: 'silence', silent: since(0, silent), doubted: since(silent, doubted) } as const
    ledger = nextLedger(ledger, event, { ...RULES, now: minute * 60_000 }).ledger
  }
  return [ledger.alarm?.reason, [...ledger.places.values()].filter(({ phase }) => phase === 'deleting').length]
}

test('machines that the mesh only suspects count for the alarm, and are never ended for it', () => {
  expect(afterSilence([[15, 1, 0]])).toEqual([undefined, 1])
  expect(afterSilence([[15, 1, 9]])).toEqual(['many-silent', 0])
  expect(afterSilence([[15, 0, 3]])).toEqual([undefined, 0])
})

test('after an alarm, machines have their whole time to be heard again', () => {
  const comeBack = [
    [2, 10, 0],
    [15, 10, 0],
    [16, 3, 0],
    [25, 3, 0],
  ] as const
  expect(afterSilence(comeBack)).toEqual([undefined, 0])
  expect(afterSilence([...comeBack, [26, 3, 0]])).toEqual([undefined, 3])
})

/** Follows events in order, and gives what is deleted without a place. */
function follow(events: readonly LedgerEvent[], from: Ledger = EMPTY_LEDGER) {
  let ledger = from
  const removed: string[] = []
  const reported: string[] = []
  for (const event of events) {
    const step = nextLedger(ledger, event, RULES)
    ledger = step.ledger
    for (const effect of step.effects) if (effect.type === 'remove-surplus') removed.push(effect.instance)
    for (const effect of step.effects) if (effect.type === 'report-strays') reported.push(...effect.instances)
  }
  return { ledger, removed, reported }
}

/** Machines as an agent without its journal finds them, by the name of their place. */
function found(cluster: string, slots: readonly Partial<Slot>[]) {
  return slots.map((slot, index) => {
    const at = { service: 'worker', cloud: 'here', slot: 0, generation: 7, ...slot }
    return { ...INSTANCE, id: `${cluster} ${index}`, mark: { name: placeName(cluster, at), agent: 'me' } }
  })
}
const wishFor = (cluster: string, count: number): LedgerEvent => ({
  type: 'wish',
  wish: { cluster, cloud: 'here', services: [{ ...SAMPLE_SERVICE, count }], drained: new Set<string>() },
  facts: { isReady: () => true },
})

test('an agent that has lost its journal takes over the machines of clusters that are deployed, and touches no others', () => {
  const instances = [...found('clu_a', [{}, { slot: 3, generation: 2 }, { service: 'gone' }]), ...found('clu_b', [{}])]
  const listed = { type: 'listed', instances } as const
  const first = follow([listed, { type: 'deployed', cluster: 'clu_a' }, listed])
  expect([first.removed, first.ledger.places.size]).toEqual([[], 0])
  const second = follow([wishFor('clu_a', 2), wishFor('clu_a', 2)], first.ledger)
  expect([second.reported, second.removed]).toEqual([['clu_a 2'], []])
  const places = [...second.ledger.places.values()]
  expect(places.map(({ instance, phase, slot }) => [instance, phase, slot.slot, slot.generation])).toEqual([
    ['clu_a 0', 'joined', 0, 7],
    ['clu_a 1', 'joined', 3, 2],
  ])
  // Only what its owner was told of is deleted.
  const third = follow([listed, wishFor('clu_a', 3)], second.ledger)
  expect([third.removed, third.ledger.places.size]).toEqual([['clu_a 2'], 3])
  // The word that the other one is over is as good as a deployment.
  expect(follow([{ type: 'ended', cluster: 'clu_b' }, listed], third.ledger).removed).toContain('clu_b 0')
})

test('a machine that was found finishes its work before it goes, though its member was not known yet', () => {
  const listed = { type: 'listed', instances: found('clu_a', [{}]) } as const
  const { ledger } = follow([listed, wishFor('clu_a', 1), wishFor('clu_a', 0)])
  const [place] = ledger.places.values()
  expect(place).toMatchObject({ phase: 'draining', peer: undefined })
  const joined = { type: 'joined', peer: 'peer', address: undefined, isWorker: true } as const
  expect(place && nextPlace(place, joined, RULES)).toMatchObject({
    place: { phase: 'draining', peer: 'peer' },
    effects: ['drain'],
  })
})

test('the cloud is asked at once for the addresses of a machine to which people log in, and not for those of each worker', () => {
  const place = samplePlace({ phase: 'booting', instance: 'vm' })
  const joined = { type: 'joined', peer: 'peer', address: undefined } as const
  expect(nextPlace(place, { ...joined, isWorker: false }, RULES).effects).toEqual(['look'])
  expect(nextPlace(place, { ...joined, isWorker: true }, RULES).effects).toEqual([])
})

test('a cloud that lists its machines takes the credentials again, whatever it has refused before', () => {
  const backoff = { since: 0, until: 3_600_000, failures: 1, words: '' } as const
  const backoffs = new Map([
    ['cloud', { ...backoff, code: 'auth' }],
    ['quota', { ...backoff, code: 'quota' }],
  ] as const)
  const { ledger } = follow([{ type: 'listed', instances: [] }], { ...EMPTY_LEDGER, backoffs })
  expect([...ledger.backoffs.keys()]).toEqual(['quota'])
})

describe('of two machines for one place', () => {
  const joined = samplePlace({
    phase: 'joined',
    peer: 'peer',
    instance: 'vm-1',
    address: '10.0.0.2',
    askedAt: -600_000,
  })
  const mark = { name: joined.name, agent: 'me' }
  const machine = (number: number) => ({ ...INSTANCE, id: `vm-${number}`, mark, addresses: [`10.0.0.${number}`] })
  const listed = { type: 'listed', instances: [machine(1), machine(2)] } as const
  const deployed = new Set([clusterTag(joined.cluster)])
  const from = { ...EMPTY_LEDGER, deployed, places: new Map([[joined.name, joined]]) }
  const unlisted = [1, 2, 3, 4].map((slot) => ({ ...joined, name: `place-${slot}`, instance: `unlisted-${slot}` }))
  const crowded = { ...from, places: new Map([joined, ...unlisted].map((place) => [place.name, place])) }

  test('the member stays, though the journal has found the other one first; one list is enough', () => {
    const { ledger, removed } = follow([listed], from)
    expect([ledger.places.get(joined.name)?.instance, removed]).toEqual(['vm-2', ['vm-1']])
  })

  test.each<PlaceEvent>([
    { type: 'seen', instance: { ...machine(1), state: 'ending' } },
    { type: 'confirmed-gone', instance: 'vm-1' },
  ])('the member goes on after the late answer $type about the other one', (event) => {
    const { ledger } = follow([listed, { type: 'place', news: { place: joined.name, event } }], from)
    expect(ledger.places.get(joined.name)).toMatchObject({ instance: 'vm-2', phase: 'joined' })
  })

  test('one goes also while the list leaves out many others, and nothing else does', () => {
    const stray = { ...machine(3), mark: { name: placeName(joined.cluster, { ...joined.slot, slot: 9 }), agent: 'me' } }
    const { ledger, removed } = follow([{ ...listed, instances: [...listed.instances, stray] }], crowded)
    expect(ledger.alarm?.reason).toBe('many-missing')
    expect([ledger.places.get(joined.name)?.instance, removed]).toEqual(['vm-2', ['vm-1']])
  })

  test('both stay while such a list does not tell which one the member is', () => {
    const instances = listed.instances.map((instance) => ({ ...instance, addresses: [] }))
    expect(follow([{ ...listed, instances }], crowded).removed).toEqual([])
  })

  test.each(['other-account', 'other-agent'] as const)('both stay during the alarm %s', (reason) => {
    const alarm = { reason, since: 0 }
    expect([from, crowded].flatMap((ledger) => follow([listed], { ...ledger, alarm }).removed)).toEqual([])
  })
})

test('generations of a cluster that has ended are forgotten', () => {
  const generations = new Map([
    ['clu_a/worker/0', 3],
    ['clu_b/worker/0', 2],
  ])
  const { ledger } = follow([{ type: 'ended', cluster: 'clu_a' }], { ...EMPTY_LEDGER, generations })
  expect([...ledger.generations.keys()]).toEqual(['clu_b/worker/0'])
})
