import type { MemberView } from '@muster/mesh/mesh.ts'
import { expect, test } from 'vitest'
import { memberUpdates } from '../../src/health/member-updates.ts'
import { createUnreachableWatch } from '../../src/health/unreachable-watch.ts'
import type { InstanceRecord } from '../../src/lifecycle/instance-record.ts'
import { sampleRecord } from '../lifecycle/sample-record.ts'

const RECORD = sampleRecord({ slot: { slot: 3, generation: 2 } })
const { slot: SLOT } = RECORD
const member = (change: Partial<MemberView>) =>
  ({ peer: 'peer', slot: SLOT, status: 'alive', address: '10.0.0.7', ...change }) as MemberView
const isWorker = () => true
const updatesOf = (record: Partial<InstanceRecord>, one: Partial<MemberView>, silent: readonly string[] = []) =>
  memberUpdates([member(one)], [{ ...RECORD, ...record }], new Set(silent), isWorker).updates.map(({ event }) => event)
const JOINED = { type: 'joined', peer: 'peer', address: '10.0.0.7', isWorker: true }

test('a member that matches an instance record emits "joined" once', () => {
  expect(updatesOf({ phase: 'booting', instance: 'vm' }, {})).toEqual([JOINED])
  const joined = { phase: 'joined', instance: 'vm', peer: 'peer' } as const
  expect(updatesOf({ ...joined, address: '10.0.0.7' }, {})).toEqual([])
  expect(updatesOf(joined, { address: undefined })).toEqual([])
  // Its address becomes known a moment later.
  expect(updatesOf(joined, {})).toEqual([JOINED])
  expect(updatesOf({}, { slot: { ...SLOT, generation: 1 } })).toEqual([])
})

test("waits for a member's address while its instance is unknown", () => {
  expect(updatesOf({ phase: 'ambiguous' }, { address: undefined })).toEqual([])
  expect(updatesOf({ phase: 'ambiguous' }, {})).toEqual([JOINED])
})

test('a member that becomes unreachable triggers one lookup in the cloud', () => {
  const joined = { phase: 'joined', instance: 'vm', peer: 'peer', address: '10.0.0.7' } as const
  expect(updatesOf(joined, { status: 'gone' })).toEqual([{ type: 'unlisted' }])
  expect(updatesOf(joined, { status: 'gone' }, [RECORD.name])).toEqual([])
  expect(updatesOf(joined, { status: 'suspect' })).toEqual([])
})

test('a joined machine is unreachable when it is gone, whether or not the mesh still lists it', () => {
  const unreachable = (members: readonly MemberView[], phase: InstanceRecord['phase'] = 'joined') =>
    memberUpdates(members, [{ ...RECORD, phase, peer: 'peer' }], new Set(), isWorker).unreachable
  expect(unreachable([member({})])).toEqual([])
  const coordinator = member({ peer: 'coordinator' })
  expect(unreachable([member({ status: 'gone' }), coordinator])).toEqual([RECORD.name])
  expect(unreachable([coordinator])).toEqual([RECORD.name])
  expect(unreachable([coordinator], 'draining')).toEqual([])
})

test('a machine is only suspected while the mesh suspects it or reaches no one at all', () => {
  const missed = (...members: readonly MemberView[]) => {
    const all = [member({ peer: 'self', isSelf: true }), ...members]
    const { unreachable, suspected } = memberUpdates(
      all,
      [{ ...RECORD, phase: 'joined', peer: 'peer' }],
      new Set(),
      isWorker,
    )
    return { unreachable, suspected }
  }
  const suspected = { unreachable: [], suspected: [RECORD.name] }
  expect(missed(member({ status: 'suspect' }), member({ peer: 'coordinator' }))).toEqual(suspected)
  expect(missed(member({ status: 'gone' }))).toEqual(suspected)
  expect(missed(member({ status: 'gone' }), member({ peer: 'far', status: 'suspect' }))).toEqual(suspected)
})

test('silence is measured from its start, and resets after the agent itself was suspended', () => {
  const watch = createUnreachableWatch()
  const silenceOf = (unreachable: readonly string[], now: number) =>
    watch({ unreachable, suspected: [] }, now).unreachableSince
  expect(silenceOf(['a'], 1_000)).toEqual(new Map([['a', 1_000]]))
  const later = new Map([
    ['a', 1_000],
    ['b', 11_000],
  ])
  expect(silenceOf(['a', 'b'], 11_000)).toEqual(later)
  expect(silenceOf(['b'], 21_000)).toEqual(new Map([['b', 11_000]]))
  expect(silenceOf(['b'], 3_600_000)).toEqual(new Map([['b', 3_600_000]]))
})

test('a machine that Muster has stopped is not unreachable, so it gets the full timeout when it starts', () => {
  const stopped = { ...RECORD, phase: 'joined', peer: 'peer', stop: { reason: 'asleep', since: 0 } } as const
  expect(memberUpdates([member({ peer: 'coordinator' })], [stopped], new Set(), isWorker).unreachable).toEqual([])
})
