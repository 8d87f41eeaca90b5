import { memberNews } from '@muster/cloud-agent/clusters/member-news.ts'
import { createSilenceWatch } from '@muster/cloud-agent/clusters/silence-watch.ts'
import type { Place } from '@muster/cloud-agent/places/place.ts'
import type { MemberView } from '@muster/mesh/mesh.ts'
import { expect, test } from 'vitest'
import { samplePlace } from '../places/sample-place.ts'

const PLACE = samplePlace({ slot: { slot: 3, generation: 2 } })
const { slot: SLOT } = PLACE
const member = (change: Partial<MemberView>) =>
  ({ peer: 'peer', slot: SLOT, status: 'alive', address: '10.0.0.7', ...change }) as MemberView
const isWorker = () => true
const newsOf = (place: Partial<Place>, one: Partial<MemberView>, silent: readonly string[] = []) =>
  memberNews([member(one)], [{ ...PLACE, ...place }], new Set(silent), isWorker).news.map(({ event }) => event)
const JOINED = { type: 'joined', peer: 'peer', address: '10.0.0.7', isWorker: true }

test('a member that holds a place has joined, once', () => {
  expect(newsOf({ phase: 'booting', instance: 'vm' }, {})).toEqual([JOINED])
  const joined = { phase: 'joined', instance: 'vm', peer: 'peer' } as const
  expect(newsOf({ ...joined, address: '10.0.0.7' }, {})).toEqual([])
  expect(newsOf(joined, { address: undefined })).toEqual([])
  // It knows its address a moment later.
  expect(newsOf(joined, {})).toEqual([JOINED])
  expect(newsOf({}, { slot: { ...SLOT, generation: 1 } })).toEqual([])
})

test('its address is waited for while nobody knows which instance it is', () => {
  expect(newsOf({ phase: 'ambiguous' }, { address: undefined })).toEqual([])
  expect(newsOf({ phase: 'ambiguous' }, {})).toEqual([JOINED])
})

test('one that falls silent is looked for at the cloud, once', () => {
  const joined = { phase: 'joined', instance: 'vm', peer: 'peer', address: '10.0.0.7' } as const
  expect(newsOf(joined, { status: 'gone' })).toEqual([{ type: 'unlisted' }])
  expect(newsOf(joined, { status: 'gone' }, [PLACE.name])).toEqual([])
  expect(newsOf(joined, { status: 'suspect' })).toEqual([])
})

test('a machine that has joined is heard or not, whether the mesh remembers it or not', () => {
  const unheard = (members: readonly MemberView[], phase: Place['phase'] = 'joined') =>
    memberNews(members, [{ ...PLACE, phase, peer: 'peer' }], new Set(), isWorker).unheard
  expect(unheard([member({})])).toEqual([])
  const coordinator = member({ peer: 'coordinator' })
  expect(unheard([member({ status: 'gone' }), coordinator])).toEqual([PLACE.name])
  expect(unheard([coordinator])).toEqual([PLACE.name])
  expect(unheard([coordinator], 'draining')).toEqual([])
})

test('its silence is doubted while the mesh only suspects it, or hears nobody at all', () => {
  const missed = (...members: readonly MemberView[]) => {
    const all = [member({ peer: 'self', isSelf: true }), ...members]
    const { unheard, doubted } = memberNews(all, [{ ...PLACE, phase: 'joined', peer: 'peer' }], new Set(), isWorker)
    return { unheard, doubted }
  }
  const doubted = { unheard: [], doubted: [PLACE.name] }
  expect(missed(member({ status: 'suspect' }), member({ peer: 'coordinator' }))).toEqual(doubted)
  expect(missed(member({ status: 'gone' }))).toEqual(doubted)
  expect(missed(member({ status: 'gone' }), member({ peer: 'far', status: 'suspect' }))).toEqual(doubted)
})

test('silence counts from its begin, and anew when the agent itself was asleep', () => {
  const watch = createSilenceWatch()
  const silenceOf = (unheard: readonly string[], now: number) => watch({ unheard, doubted: [] }, now).silent
  expect(silenceOf(['a'], 1_000)).toEqual(new Map([['a', 1_000]]))
  const later = new Map([
    ['a', 1_000],
    ['b', 11_000],
  ])
  expect(silenceOf(['a', 'b'], 11_000)).toEqual(later)
  expect(silenceOf(['b'], 21_000)).toEqual(new Map([['b', 11_000]]))
  expect(silenceOf(['b'], 3_600_000)).toEqual(new Map([['b', 3_600_000]]))
})
