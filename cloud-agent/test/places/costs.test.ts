import { clusterCosts } from '@muster/cloud-agent/places/costs.ts'
import { EMPTY_LEDGER, type Ledger, type LedgerEvent, nextLedger, placesOf } from '@muster/cloud-agent/places/ledger.ts'
import { DEFAULT_LIMITS } from '@muster/cloud-agent/places/limits.ts'
import { endingOf, type Place } from '@muster/cloud-agent/places/place.ts'
import { costOverview } from '@muster/clusters/costs/cost-words.ts'
import { MAX_COSTED_DAYS } from '@muster/protocol/wire/costs.ts'
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { SAMPLE_CLUSTER, SAMPLE_SIZE, samplePlace } from './sample-place.ts'

const HOUR = 3_600_000
const NOON = Date.parse('2026-01-31T12:00:00Z')
const SIZE = { ...SAMPLE_SIZE, price: { amount: 2, currency: 'EUR' } }

const ledgerOf = (...places: readonly Place[]): Ledger => ({
  ...EMPTY_LEDGER,
  places: new Map(places.map((place) => [place.name, place])),
})
const worker = (slot: number, askedAt: number, change: Partial<Omit<Place, 'slot'>> = {}) =>
  samplePlace({ slot: { slot }, phase: 'joined', instance: `vm-${slot}`, askedAt, size: SIZE, ...change })
const next = (ledger: Ledger, event: LedgerEvent, now: number) =>
  nextLedger(ledger, event, {
    ...{
      now,
      chance: 0,
      bootLimitMs: 1,
      isCreateRepeatable: true,
      silenceLimitMs: 180_000,
      agent: 'me',
      limits: DEFAULT_LIMITS,
    },
  }).ledger
const endOf = (place: Place): LedgerEvent => ({
  type: 'place',
  news: { place: place.name, event: { type: 'confirmed-gone', instance: place.instance ?? '' } },
})
const costsIn = (ledger: Ledger, now: number) =>
  clusterCosts(ledger, SAMPLE_CLUSTER, placesOf(ledger, SAMPLE_CLUSTER), now)

test('each day has the hours and the money of its machines, those that are gone too', () => {
  const leaving = worker(0, NOON - 15 * HOUR, { phase: 'deleting', ending: endingOf('unwanted') })
  const before = ledgerOf(leaving, worker(1, NOON - HOUR), worker(2, NOON - HOUR, { instance: undefined }))
  const ledger = next(before, endOf(leaving), NOON)
  expect(ledger.places.get(leaving.name)?.instance).toBeUndefined()
  const service = { service: 'worker', idleSeconds: 0, unpricedSeconds: 0 }
  const eur = (amount: number) => [{ amount, currency: 'EUR' }]
  expect(costsIn(ledger, NOON + HOUR)).toEqual([
    { day: '2026-01-30', services: [{ ...service, seconds: 3 * 3600, money: eur(6) }] },
    { day: '2026-01-31', services: [{ ...service, seconds: 14 * 3600, money: eur(28) }] },
  ])
})

test('a machine that its cloud may take back costs what the spot market asks', () => {
  const size = { ...SIZE, spotPrice: { amount: 0.5, currency: 'EUR' } }
  const ledger = ledgerOf(worker(0, NOON - 2 * HOUR, { size, market: 'spot' }))
  expect(costsIn(ledger, NOON)[0]?.services[0]?.money).toEqual([{ amount: 1, currency: 'EUR' }])
})

test('a machine without a price is counted in hours', () => {
  const ledger = ledgerOf(worker(0, NOON - 2 * HOUR, { size: SAMPLE_SIZE }))
  expect(costsIn(ledger, NOON)[0]?.services).toMatchObject([{ seconds: 7200, unpricedSeconds: 7200, money: [] }])
})

test('idle time is kept beside it, until the cluster is over', () => {
  const idle = { type: 'idle', cluster: SAMPLE_CLUSTER, idleMs: new Map([['worker', 90_000]]) } as const
  const ledger = next(next(ledgerOf(), idle, NOON), idle, NOON)
  expect(costsIn(ledger, NOON)[0]?.services).toMatchObject([{ seconds: 0, idleSeconds: 180 }])
  expect(next(ledger, { type: 'ended', cluster: SAMPLE_CLUSTER }, NOON).costs.size).toBe(0)
})

test('nothing is counted twice or lost, whenever machines begin and end', () => {
  const lives = fc.array(fc.tuple(fc.integer({ min: 0, max: 2000 }), fc.integer({ min: 0, max: 2000 })), {
    maxLength: 20,
  })
  fc.assert(
    fc.property(lives, (all) => {
      const places = all.map(([ageHours], slot) =>
        worker(slot, NOON - ageHours * HOUR, { phase: 'deleting', ending: endingOf('unwanted') }),
      )
      const end = NOON + 2000 * HOUR
      const ends = places.map((place, slot) => ({ place, at: NOON + (all[slot]?.[1] ?? 0) * HOUR }))
      let ledger = ledgerOf(...places)
      for (const { place, at } of ends.toSorted((one, other) => one.at - other.at)) {
        ledger = next(ledger, endOf(place), at)
      }
      const firstDay = Math.floor(end / (24 * HOUR)) * 24 * HOUR - (MAX_COSTED_DAYS - 1) * 24 * HOUR
      const hours = ends.reduce(
        (sum, { place, at }) => sum + Math.max(0, at - Math.max(place.askedAt ?? 0, firstDay)) / HOUR,
        0,
      )
      const told = costsIn(ledger, end).map((day) => ({ cloud: 'here', ...day }))
      expect(costOverview(told).total.seconds).toBe(hours * 3600)
    }),
  )
})
