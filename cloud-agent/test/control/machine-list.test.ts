import { listMachines } from '@muster/cloud-agent/control/machine-list.ts'
import type { Instance } from '@muster/clouds/cloud/cloud.ts'
import { instanceName } from '@muster/clouds/cloud/instance-name.ts'
import { expect, test } from 'vitest'
import { SAMPLE_CLUSTER, sampleRecord } from '../lifecycle/sample-record.ts'

const recordAt = (slot: number, instance: string | undefined) => sampleRecord({ slot: { slot }, instance })
const instanceOf = (id: string, name: string, agent: string): Instance => ({
  id,
  tags: { name, agent },
  state: 'running',
  failure: undefined,
  addresses: [],
  createdAt: undefined,
})

test("merges the journal with the cloud's list, including machines that appear in only one", () => {
  const [found, lost, request] = [recordAt(0, 'vm-0'), recordAt(1, 'vm-1'), recordAt(2, undefined)]
  const instances = [
    instanceOf('vm-0', found.name, 'us'),
    instanceOf('vm-7', instanceName('clu_other', found.slot), 'us'),
    instanceOf('vm-8', instanceName(SAMPLE_CLUSTER, { ...found.slot, slot: 8 }), 'us'),
    instanceOf('vm-9', 'muster-nine', 'them'),
  ]
  const records = new Map([request, lost, found].map((record) => [record.name, record]))
  const discarded = new Map([[instanceName(SAMPLE_CLUSTER, { ...found.slot, slot: 8 }), 0]])
  const shown = listMachines({ records, discarded }, instances, 'us').map(({ kind, machine, instance }) => [
    kind,
    machine,
    instance,
  ])
  expect(shown).toEqual([
    ['own', 'worker-here-0', 'vm-0'],
    ['missing', 'worker-here-1', 'vm-1'],
    ['own', 'worker-here-2', undefined],
    ['surplus', undefined, 'vm-8'],
    ['former', undefined, 'vm-7'],
    ['foreign', undefined, 'vm-9'],
  ])
})
