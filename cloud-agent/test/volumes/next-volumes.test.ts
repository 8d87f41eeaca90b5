import { volumeName } from '@muster/clouds/cloud/instance-name.ts'
import type { Volume } from '@muster/clouds/cloud/volumes.ts'
import { expect, test } from 'vitest'
import { desiredFor, nextVolumes, restoredVolumes, type VolumeEvent } from '../../src/volumes/next-volumes.ts'
import type { VolumeRecord } from '../../src/volumes/volume-record.ts'
import { cloudVolume, DESIRED, VOLUME_INPUTS, volumeRecord } from './sample-volume.ts'

const { id } = volumeRecord()
const listed = (...volumes: Volume[]): VolumeEvent => ({ type: 'listed', volumes, startedAt: 0 })

function recordsAfter(records: readonly VolumeRecord[], event: VolumeEvent): readonly VolumeRecord[] {
  return [...nextVolumes(restoredVolumes(records), event, VOLUME_INPUTS).state.records.values()]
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
