import type { CloudErrorCode } from '@muster/cloud-agent/cloud/cloud-error.ts'
import { EMPTY_LEDGER, type Ledger, type LedgerEvent, nextLedger } from '@muster/cloud-agent/places/ledger.ts'
import { DEFAULT_LIMITS } from '@muster/cloud-agent/places/limits.ts'
import type { PlaceEvent } from '@muster/cloud-agent/places/next-place.ts'
import type { Market, Place } from '@muster/cloud-agent/places/place.ts'
import type { SpotWish } from '@muster/protocol/wire/clusters.ts'
import { expect, test } from 'vitest'
import { SAMPLE_CLUSTER, SAMPLE_SERVICE } from './sample-place.ts'

/** The ledger of an agent that makes workers, a millisecond at a time. */
class Workers {
  /** The cloud has listed its machines: there are none. */
  ledger: Ledger = { ...EMPTY_LEDGER, former: new Map() }
  now = 1000

  /** Asks for so many workers, and starts what may start. */
  want(count: number, spot: SpotWish | undefined): this {
    const services = [{ ...SAMPLE_SERVICE, count, ...(spot === undefined ? {} : { spot }) }]
    const wish = { cluster: SAMPLE_CLUSTER, cloud: 'here', services, drained: new Set<string>() }
    return this.tell({ type: 'wish', wish, facts: { isReady: () => true } }).tell({ type: 'due' })
  }

  tell(event: LedgerEvent): this {
    this.now += 1
    const rules = {
      now: this.now,
      chance: 0.5,
      bootLimitMs: 900_000,
      isCreateRepeatable: true,
      silenceLimitMs: 180_000,
      agent: 'me',
    }
    this.ledger = nextLedger(this.ledger, event, { ...rules, limits: DEFAULT_LIMITS }).ledger
    return this
  }

  /** Tells places in a phase, at most so many. */
  tellThose(phase: Place['phase'], event: PlaceEvent, most = Infinity): this {
    const names = this.places(phase).map(({ name }) => name)
    for (const place of names.slice(0, most)) this.tell({ type: 'place', news: { place, event } })
    return this
  }

  places(phase?: Place['phase']): readonly Place[] {
    return [...this.ledger.places.values()].filter((place) => phase === undefined || place.phase === phase)
  }

  markets(phase?: Place['phase']): readonly Market[] {
    return this.places(phase)
      .map(({ market }) => market)
      .sort()
  }
}

const refused = (code: CloudErrorCode): PlaceEvent => ({ type: 'refused', failure: { code, words: 'none left' } })

test.each([
  [undefined, 4, 0],
  [{ share: 0 }, 4, 0],
  [{ share: 0.8 }, 1, 0],
  [{ share: 0.8 }, 4, 3],
  [{ share: 0.8 }, 5, 4],
  // 0.29 · 100 is a little less than 29 in floating point.
  [{ share: 0.29 }, 100, 29],
  [{ share: 1 }, 4, 4],
])('of %j, %i workers have %i on spot', (spot, count, expected) => {
  const workers = new Workers().want(count, spot)
  expect(workers.places().filter(({ market }) => market === 'spot')).toHaveLength(expected)
  // One by one, it comes to the same.
  const slow = new Workers()
  for (let next = 1; next <= count; next += 1) slow.want(next, spot)
  expect(slow.places().filter(({ market }) => market === 'spot')).toHaveLength(expected)
})

test.each(['capacity', 'quota'] as const)(
  'without spot machines (%s), ordinary ones take over where allowed',
  (code) => {
    const spot = { share: 1, fallback: true }
    const workers = new Workers().want(8, spot)
    expect(workers.markets('asked')).toEqual(Array.from({ length: 5 }, () => 'spot-first'))
    workers.tellThose('asked', refused(code), 1).tellThose('deleting', { type: 'released' }).want(8, spot)
    // The four that were asked for before the refusal go on; those that waited are asked for in the other market.
    expect(workers.markets('asked')).toEqual(['ordinary', 'spot-first', 'spot-first', 'spot-first', 'spot-first'])
    workers.tellThose('asked', { type: 'created', instance: 'vm' }).want(8, spot)
    expect(workers.places()).toHaveLength(8)
  },
)

test('where nothing else is allowed, workers wait for spot machines, and the ordinary part does not', () => {
  const spot = { share: 0.5 }
  const workers = new Workers().want(2, spot)
  // Those on spot come first.
  workers.tellThose('asked', refused('capacity'), 1).tellThose('deleting', { type: 'released' }).want(2, spot)
  expect([workers.markets('wanted'), workers.markets('asked')]).toEqual([['spot'], ['ordinary']])
  workers.now += 30 * 60_000
  expect(workers.tell({ type: 'due' }).markets('asked')).toEqual(['ordinary', 'spot'])
})

test('a spot machine that worked and was taken back is replaced at once', () => {
  const workers = new Workers().want(1, { share: 1 }).tellThose('asked', { type: 'created', instance: 'vm' })
  workers.tellThose('booting', { type: 'joined', peer: 'peer', address: undefined, isWorker: true })
  const failure = { code: 'capacity', words: 'Server.SpotInstanceTermination' } as const
  const instance = { id: 'vm', mark: undefined, state: 'failed', failure, addresses: [], createdAt: 0 } as const
  workers.tellThose('joined', { type: 'seen', instance }).want(1, { share: 1 })
  expect(workers.markets('asked')).toEqual(['spot'])
})
