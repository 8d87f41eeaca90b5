import { EMPTY_LEDGER, type Ledger, type LedgerEvent, nextLedger } from '@muster/cloud-agent/places/ledger.ts'
import { type Allowance, type CloudLimits, DEFAULT_LIMITS, NO_LIMIT } from '@muster/cloud-agent/places/limits.ts'
import { endingOf, type Place } from '@muster/cloud-agent/places/place.ts'
import { moneySpent } from '@muster/cloud-agent/places/spending.ts'
import { usageOf } from '@muster/cloud-agent/places/usage.ts'
import { whyWaiting } from '@muster/cloud-agent/places/why-waiting.ts'
import type { Price } from '@muster/protocol/wire/clouds.ts'
import { describe, expect, test } from 'vitest'
import { SAMPLE_CLUSTER, SAMPLE_SIZE, samplePlace } from './sample-place.ts'

const HOUR = 60 * 60_000
const NOW = Date.parse('2026-01-31T12:00:00Z')
const SIZE = { ...SAMPLE_SIZE, price: { amount: 2, currency: 'EUR' } }

const ledgerOf = (...places: readonly Place[]): Ledger => ({
  ...EMPTY_LEDGER,
  former: new Map(),
  places: new Map(places.map((place) => [place.name, place])),
})

/** A machine that has worked for some hours. */
const worked = (slot: number, hours: number, change: Partial<Omit<Place, 'slot'>> = {}) =>
  samplePlace({
    slot: { slot },
    phase: 'joined',
    instance: `vm-${slot}`,
    askedAt: NOW - hours * HOUR,
    size: SIZE,
    ...change,
  })

/** The clusters of alice with limits of their own; all others belong to the owner of the cloud. */
const limitsOf = (allowance: Partial<Allowance> | undefined): CloudLimits => ({
  ...DEFAULT_LIMITS,
  userOf: (cluster) =>
    cluster === SAMPLE_CLUSTER
      ? { account: 'alice', allowance: allowance && { ...NO_LIMIT, ...allowance } }
      : { account: 'bob', allowance: NO_LIMIT },
})

const why = (ledger: Ledger, limits: CloudLimits, next = samplePlace({ slot: { slot: 9 }, size: SIZE })) =>
  whyWaiting(ledger, usageOf(ledger, NOW, limits.userOf), next, { limits, now: NOW })

describe('limits of one account', () => {
  const ledger = ledgerOf(worked(0, 1), worked(1, 1, { cluster: 'clu_of_bob' }))

  test.each([
    [{ machines: 1 }, 'the owner of this cloud allows you 1 machine'],
    [{ cpus: 3 }, 'the owner of this cloud allows you 3 CPUs'],
    [{ memoryMiB: 2047 }, 'the owner of this cloud allows you 2 GiB of memory'],
    [
      { moneyPerMonth: { amount: 2, currency: 'EUR' } },
      'the owner of this cloud allows you 2.00 EUR a month, and they are spent',
    ],
    [{ moneyPerMonth: { amount: 9, currency: 'USD' } }, 'the price of small in USD is not known'],
    [undefined, 'the owner of this cloud does not let you use it any more'],
  ] as const)('%j keep its next machine waiting', (allowance, words) => {
    expect(why(ledger, limitsOf(allowance))).toContain(words)
  })

  test('count its own machines, and no others', () => {
    const enough = { machines: 2, cpus: 4, memoryMiB: 2048, moneyPerMonth: { amount: 2.01, currency: 'EUR' } }
    expect(why(ledger, limitsOf(enough))).toBeUndefined()
    const ofBob = samplePlace({ cluster: 'clu_of_bob', size: SIZE })
    expect(why(ledger, limitsOf({ machines: 0 }), ofBob)).toBeUndefined()
  })

  test('add to those of the whole cloud', () => {
    const limits = { ...limitsOf({ machines: 5 }), machines: 2 }
    expect(why(ledger, limits)).toBe('the owner of this cloud allows 2 machines')
  })
})

describe('money', () => {
  const common = { now: NOW, chance: 0, bootLimitMs: 1, silenceLimitMs: 180_000 }
  const rulesWith = (limits: CloudLimits) => ({ ...common, isCreateRepeatable: true, agent: 'me', limits })
  const spentIn = ({ places, spending }: Ledger, now = NOW): readonly Price[] =>
    moneySpent(spending.values(), places.values(), now)

  test('of machines that are gone is kept until the month is over', () => {
    const place = worked(0, 3, { phase: 'deleting', ending: endingOf('unwanted') })
    const gone: LedgerEvent = {
      type: 'place',
      news: { place: place.name, event: { type: 'confirmed-gone', instance: place.instance ?? '' } },
    }
    const rules = rulesWith(limitsOf({}))
    const { ledger } = nextLedger(ledgerOf(place), gone, rules)
    expect(spentIn(ledger)).toEqual([{ amount: 6, currency: 'EUR' }])
    expect(ledger.spending.get('alice')).toMatchObject({ month: '2026-01' })
    expect(spentIn(ledger, NOW + 12 * HOUR)).toEqual([])
  })

  test('counts from the first of the month, and not for what the cloud has not made', () => {
    const first = Date.parse('2026-01-01T01:00:00Z')
    const old = worked(0, 0, { askedAt: first - 100 * HOUR })
    expect(spentIn(ledgerOf(old, worked(1, 5, { instance: undefined })), first)).toEqual([
      { amount: 2, currency: 'EUR' },
    ])
  })

  test('that is spent lets workers finish and go, while fixed machines stay', () => {
    const places = [samplePlace({ ...worked(0, 1), slot: { service: 'head' }, name: 'head' }), worked(0, 1)]
    const service = { count: 1, dependsOn: [], build: '', size: SIZE, isSingle: false, awaited: 0 }
    const services = [
      { ...service, service: 'head', isFixed: true },
      { ...service, service: 'worker', isFixed: false },
    ]
    const phases = (amount: number) => {
      const limits = limitsOf({ moneyPerMonth: { amount, currency: 'EUR' } })
      const wish = { cluster: SAMPLE_CLUSTER, cloud: 'here', services, drained: new Set<string>() }
      const rules = rulesWith(limits)
      const event: LedgerEvent = { type: 'wish', wish, facts: { isReady: () => true } }
      const { ledger } = nextLedger(ledgerOf(...places), event, rules)
      return Array.from(ledger.places.values(), ({ slot, phase }) => `${slot.service} ${phase}`)
    }
    expect(phases(5)).toEqual(['head joined', 'worker joined'])
    expect(phases(4)).toEqual(['head joined', 'worker draining'])
  })
})
