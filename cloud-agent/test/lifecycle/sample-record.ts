import type { Slot } from '@muster/mesh/mesh.ts'
import type { DiffInputs, ServiceSpec } from '../../src/lifecycle/diff-desired-state.ts'
import { type InstanceRecord, newRecord } from '../../src/lifecycle/instance-record.ts'

export const SAMPLE_CLUSTER = 'clu_01jd0000000000000000000000'
export const SAMPLE_SIZE = { flavor: 'small', cpus: 2, memoryMiB: 1024 }

/** A place of the cloud `here`, `worker-0` if nothing else is said. */
export function sampleRecord({
  slot,
  ...change
}: Partial<Omit<InstanceRecord, 'slot'>> & { readonly slot?: Partial<Slot> } = {}): InstanceRecord {
  const at = { service: 'worker', cloud: 'here', slot: 0, generation: 1, ...slot }
  return { ...newRecord({ cluster: SAMPLE_CLUSTER, slot: at, specHash: '', size: SAMPLE_SIZE }, 0), ...change }
}

/** No workers. */
export const SAMPLE_SERVICE: ServiceSpec = {
  service: 'worker',
  isFixed: false,
  isSingleton: false,
  count: 0,
  notReadyElsewhere: 0,
  dependsOn: [],
  specHash: '',
  size: SAMPLE_SIZE,
}

/** All is well, and nothing was there before. */
export const SAMPLE_INPUTS: DiffInputs = {
  now: 0,
  isReady: () => true,
  isSuspended: () => false,
  isLost: () => false,
  hasOrphans: false,
  generationOf: () => 1,
}
