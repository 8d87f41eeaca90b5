import { expect, test } from 'vitest'
import { openDeletedMachineAddresses } from '../../src/scaling/deleted-machine-addresses.ts'
import { sampleRecord } from '../lifecycle/sample-record.ts'
import { createMemoryEntries } from './memory-entries.ts'

const SERVICES = [{ name: 'head', kind: 'singleton', demand: { source: 'slurm' } } as const]
const gone = (address: string | undefined) => ({
  before: undefined,
  after: sampleRecord({ cluster: 'clu_1', phase: 'gone', address }),
})

test('deleted addresses survive a restart', () => {
  const journal = createMemoryEntries()
  const known = openDeletedMachineAddresses(journal)
  for (const address of ['10.0.0.1', undefined, '10.0.0.2', '10.0.0.1']) known.observe(gone(address), SERVICES)
  expect(openDeletedMachineAddresses(journal).of('clu_1')).toEqual(['10.0.0.2', '10.0.0.1'])
  known.forget('clu_1')
  expect(openDeletedMachineAddresses(journal).of('clu_1')).toEqual([])
})

test('keeps only the newest addresses, and none for a cluster without a queue', () => {
  const known = openDeletedMachineAddresses(createMemoryEntries())
  known.observe(gone('10.0.0.1'), [])
  expect(known.of('clu_1')).toEqual([])
  for (let index = 0; index <= 1000; index += 1) known.observe(gone(`vm-${index}`), SERVICES)
  expect(known.of('clu_1')).toHaveLength(1000)
  expect(known.of('clu_1')[0]).toBe('vm-1')
})
