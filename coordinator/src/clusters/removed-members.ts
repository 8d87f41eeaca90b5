import type { ClusterMesh, MeshMember } from '@muster/protocol/wire/cluster-mesh.ts'
import type { StoredDeployedCloud } from '../store/deployed-clouds.ts'

/**
 * The mesh as people understand it: a member that is gone, and whose machine its cloud agent no longer has, was removed or
 * replaced. It has left, and is nothing to worry about.
 *
 * @param served - the clouds of the cluster, as their agents told last
 */
export function markRemoved(
  mesh: ClusterMesh,
  served: readonly Pick<StoredDeployedCloud, 'name' | 'report'>[],
): ClusterMesh {
  const present = new Map(served.map(({ name, report }) => [name, new Set(report.machines.map(({ peer }) => peer))]))
  const isRemoved = ({ status, role, cloud, peer }: MeshMember) =>
    status === 'gone' && role !== 'cloud-agent' && role !== 'coordinator' && present.get(cloud)?.has(peer) === false
  const members = mesh.members.map((member) => (isRemoved(member) ? { ...member, status: 'left' as const } : member))
  const moved = mesh.members.filter(isRemoved).length
  const { gone, left, ...others } = mesh.numbers.members
  return {
    ...mesh,
    members,
    numbers: { ...mesh.numbers, members: { ...others, gone: gone - moved, left: left + moved } },
  }
}
