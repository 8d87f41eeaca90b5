import { findQueueService } from '@muster/clusters/definition/scalable-services.ts'
import type { MoveStatus } from '@muster/protocol/wire/clusters/assignments.ts'
import type { ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import { type InstanceRecord, isActive } from '../lifecycle/instance-record.ts'
import { isFresh, type ScalingTargets } from './scaling-targets.ts'

/** Inputs of `moveResponseFor`. */
export interface MoveResponseInputs {
  readonly scaling: Pick<ScalingTargets, 'of' | 'moveRequests'>
  /** The services of the worker's cluster. */
  readonly services: readonly ClusterService[]
  records(): readonly InstanceRecord[]
  readonly now: number
}

/** Returns the status of a machine's move request, or undefined if it has none. */
export function moveResponseFor(
  record: InstanceRecord,
  { scaling, services, records, now }: MoveResponseInputs,
): MoveStatus | undefined {
  const { service, slot } = record.slot
  const response = scaling.moveRequests.responseFor(
    record,
    services.find(({ name }) => name === service),
  )
  if (response?.state !== 'accepted') return response
  if (findQueueService(services) === undefined) {
    const isBooting = (item: InstanceRecord) =>
      item.slot.service === service && isActive(item) && item.phase === 'booting'
    return records().some(isBooting) ? { state: 'replacing' } : response
  }
  // Only the head knows about replacements in other clouds.
  const stored = scaling.of(record.cluster)
  if (stored === undefined || !isFresh(stored.at, now)) return response
  const { replacing = [], noCapacity = [] } = stored.targets.find((item) => item.service === service)?.requests ?? {}
  if (replacing.includes(slot)) return { state: 'replacing' }
  return noCapacity.includes(slot) ? { state: 'no-capacity' } : response
}
