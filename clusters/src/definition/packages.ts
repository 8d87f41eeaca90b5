import type { ClusterDefinition, ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
/** The packages of a service's machines: the cluster's, then its own. */
export function packagesFor(
  cluster: Pick<ClusterDefinition, 'packages'> | undefined,
  service: Pick<ClusterService, 'packages'> | undefined,
): string[] {
  return [...new Set([...(cluster?.packages ?? []), ...(service?.packages ?? [])])]
}
