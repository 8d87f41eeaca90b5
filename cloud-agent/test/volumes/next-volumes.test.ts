import { isVolumeName, volumeName } from '@muster/clouds/cloud/instance-name.ts'
import type { Volume } from '@muster/clouds/cloud/volumes.ts'
import { expect, test } from 'vitest'
import type { DesiredVolume } from '../../src/volumes/desired-volumes.ts'
import { desiredFor, nextVolumes, restoredVolumes, type VolumeEvent } from '../../src/volumes/next-volumes.ts'
import { NO_WORK, type VolumeWork } from '../../src/volumes/volume-calls.ts'
import { findVolume, labelOf, type VolumeRecord } from '../../src/volumes/volume-record.ts'
import { cloudVolume, DESIRED, VOLUME_INPUTS, volumeRecord } from './sample-volume.ts'

const { id } = volumeRecord()
const listed = (...volumes: Volume[]): VolumeEvent => ({ type: 'listed', volumes, startedAt: 0 })

const TICK = { type: 'tick' } as const

function recordsAfter(
  records: readonly VolumeRecord[],
  event: VolumeEvent,
  desired: readonly DesiredVolume[] = [],
): readonly VolumeRecord[] {
  return [...nextVolumes(restoredVolumes(records), event, { ...VOLUME_INPUTS, desired }).state.records.values()]
}

test('an adopted volume is never new, and one that is being deleted or has no valid label is not adopted', () => {
  expect(recordsAfter([], listed(cloudVolume()))).toMatchObject([{ phase: 'found', isNew: false }])
  expect(recordsAfter([], listed(cloudVolume([], { state: 'ending' })))).toEqual([])
  expect(recordsAfter([], listed(cloudVolume([], { tags: { name: id, agent: 'me', label: 'gateway:ada' } })))).toEqual(
    [],
  )
})

test('a copy of a volume gets a record of its own, and the cluster keeps the original', () => {
  const original = volumeRecord()
  const records = recordsAfter([original], listed(cloudVolume(), cloudVolume([], { id: 'copy' })))
  expect(records).toMatchObject([{ id, volume: { id: 'volume-1' } }, { volume: { id: 'copy' } }])
  const copy = volumeRecord({ id: volumeName('copy'), createdAt: 1 })
  const isDesired = (record: VolumeRecord) =>
    desiredFor(record, restoredVolumes([copy, original]), { desired: [DESIRED] }) !== undefined
  expect([isDesired(original), isDesired(copy)]).toEqual([true, false])
})

test('a volume whose create response was lost is recognized in a list', () => {
  const requested = volumeRecord({ phase: 'requested', volume: undefined })
  expect(recordsAfter([requested], listed(cloudVolume()))).toMatchObject([{ id, phase: 'ready' }])
})

test('a volume stays new until its machine reports a filesystem', () => {
  const isNewAfter = (event: VolumeEvent) => recordsAfter([volumeRecord({ isNew: true })], event)[0]?.isNew
  expect([isNewAfter({ type: 'released', id, instance: 'old-head' }), isNewAfter({ type: 'formatted', id })]).toEqual([
    true,
    false,
  ])
})

test('a volume that has gone missing is not new any more, so that it is not formatted if it returns', () => {
  const missing = { type: 'result', id, call: { type: 'refresh' }, result: { type: 'missing' } } as const
  expect(recordsAfter([volumeRecord({ isNew: true })], missing)).toMatchObject([{ phase: 'lost', isNew: false }])
})

test('a lost volume is remembered until it is deleted, or has returned', () => {
  const lost = volumeRecord({ phase: 'lost', volume: undefined, since: 5 })
  const isRememberedBeside = (change: Partial<VolumeRecord>) =>
    recordsAfter([lost, volumeRecord({ id: volumeName('other'), since: 9, ...change })], { type: 'tick' }).includes(
      lost,
    )
  expect(isRememberedBeside({})).toBe(false)
  expect([{ name: 'lab.scratch' }, { since: 1 }, { phase: 'found' } as const].map(isRememberedBeside)).toEqual([
    true,
    true,
    true,
  ])
  expect(recordsAfter([lost], { type: 'delete', id, by: 'owner' })).toEqual([])
})

test('a listed volume completes a pending record, so that no second one is created', () => {
  const pending = volumeRecord({ phase: 'pending', volume: undefined })
  expect(recordsAfter([pending], listed(cloudVolume()))).toMatchObject([{ id, volume: { id: 'volume-1' } }])
})

test("another agent's volume is not adopted, although it has a valid label", () => {
  const { tags } = cloudVolume()
  expect(recordsAfter([], listed(cloudVolume([], { tags: tags && { ...tags, agent: 'neighbor' } })))).toEqual([])
})

test('a volume that may exist is remembered, even if no cluster needs it any more', () => {
  const request = { sizeGiB: 10, flavor: 'small', image: 'debian' }
  const isRemembered = (phase: VolumeRecord['phase']) =>
    recordsAfter([volumeRecord({ phase, request, volume: undefined })], TICK).length > 0
  expect([isRemembered('pending'), isRemembered('requested')]).toEqual([false, true])
})

test('no empty volume is created in place of one that has to exist', () => {
  const desired = { ...DESIRED, machine: undefined }
  const countWith = (mustExist: boolean) => recordsAfter([], TICK, [{ ...desired, mustExist }]).length
  expect([countWith(false), countWith(true)]).toEqual([1, 0])
})

test('a cluster keeps the volume that it has had, although an older one has the same name', () => {
  const { cluster: _, ...older } = volumeRecord({ id: volumeName('older'), createdAt: -1 })
  expect(recordsAfter([older, volumeRecord()], TICK, [DESIRED])).toEqual([older, volumeRecord()])
})

test("a cluster does not get another account's volume of the same name", () => {
  const { cluster: _, ...record } = volumeRecord()
  const namesake = { ...DESIRED, account: { ...DESIRED.account, owner: `acc_${'1'.repeat(26)}` } }
  expect(recordsAfter([record], TICK, [namesake])).toEqual([record])
})

test('a volume goes to the next cluster only once the previous one neither needs it nor has a machine with it', () => {
  const next = { ...DESIRED, cluster: { ...DESIRED.cluster, id: 'clu_next' }, machine: undefined }
  const clusterOf = (change: Partial<VolumeRecord>, ...others: DesiredVolume[]) =>
    recordsAfter([volumeRecord(change)], TICK, [...others, next])[0]?.cluster?.id
  expect(clusterOf({})).toBe('clu_next')
  expect([clusterOf({}, DESIRED), clusterOf({ writer: 'head' })]).toEqual(['clu_lab', 'clu_lab'])
  expect(desiredFor(volumeRecord(), restoredVolumes([volumeRecord()]), { desired: [next] })).toBeUndefined()
})

test('a shared volume keeps its writer when a new machine is launched with it', () => {
  const record = volumeRecord({ writer: 'old-head', volume: cloudVolume(['old-head', 'head'], { isShareable: true }) })
  expect(recordsAfter([record], TICK, [DESIRED])).toMatchObject([{ writer: 'old-head' }])
})

test.each<Partial<VolumeWork>>([{ releasedBy: ['head'] }, { goneInstances: ['head'] }])(
  'a machine that has the volume again does not lose it later because of %j',
  (work) => {
    const record = volumeRecord({ writer: 'head', volume: cloudVolume(['head']) })
    const before = { ...restoredVolumes([record]), work: new Map([[id, { ...NO_WORK, ...work }]]) }
    const inUse = nextVolumes(before, TICK, { ...VOLUME_INPUTS, desired: [DESIRED] }).state
    const removed = nextVolumes(inUse, TICK, VOLUME_INPUTS).state
    expect(removed.work.get(id)?.attempts).toMatchObject([{ call: { type: 'wait' } }])
  },
)

test('a listed volume does not complete a record whose create request is in flight', () => {
  const requested = volumeRecord({ phase: 'requested', volume: undefined })
  const before = { ...restoredVolumes([requested]), work: new Map([[id, { ...NO_WORK, isBusy: true }]]) }
  expect(nextVolumes(before, listed(cloudVolume()), VOLUME_INPUTS).state.records.get(id)).toEqual(requested)
})

test('a volume whose name tag was edited is adopted under a valid ID', () => {
  const tags = { name: 'my data', agent: 'me', label: labelOf(volumeRecord()) }
  expect(recordsAfter([], listed(cloudVolume([], { tags }))).map((record) => isVolumeName(record.id))).toEqual([true])
})

test('a name refers to an attached volume before an older one, and to a pending one last', () => {
  const { cluster: _, ...older } = volumeRecord({ id: volumeName('older'), createdAt: -1 })
  const attached = { ...older, id: volumeName('attached'), createdAt: 0, volume: cloudVolume(['head']) }
  const pending = volumeRecord({ phase: 'pending', volume: undefined })
  const winnerOf = (...records: VolumeRecord[]) => findVolume(restoredVolumes(records).records, labelOf(older))?.id
  expect([winnerOf(older, attached), winnerOf(pending, older)]).toEqual([attached.id, older.id])
})
