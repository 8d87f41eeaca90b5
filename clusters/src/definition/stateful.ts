import type { ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'

/** Whether a service's disks hold data, so that its machines are never deleted without a confirmation. */
export function isStateful({ kind, stateful }: Pick<ClusterService, 'kind' | 'stateful'>): boolean {
  return kind !== 'scalable' && (stateful ?? kind === 'singleton')
}
