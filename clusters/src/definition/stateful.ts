import type { ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'

/**
 * Whether a service's own disks hold data, so that its machines are never deleted without a confirmation. A service with
 * volumes has its data there, so by default its machine is replaced like a worker.
 */
export function isStateful({
  kind,
  stateful,
  volumes,
}: Pick<ClusterService, 'kind' | 'stateful' | 'volumes'>): boolean {
  return kind !== 'scalable' && (stateful ?? (kind === 'singleton' && volumes === undefined))
}

/**
 * Whether a machine that keeps failing its probe is replaced automatically. People may be logged in to a head or a
 * public machine, or be using its volumes, and one stopped daemon does not justify ending their work.
 */
export function isReplacedWhenUnhealthy(service: ClusterService): boolean {
  const { demand, access, volumes } = service
  return !isStateful(service) && demand === undefined && access !== 'public' && volumes === undefined
}
