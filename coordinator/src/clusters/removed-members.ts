import type { ClusterMesh, MeshMember } from '@muster/protocol/wire/clusters/cluster-mesh.ts'
import type { StoredDeployedCloud } from '../store/clusters/deployed-clouds.ts'

/**
 * Shows members as `left` instead of `gone` if their cloud agent no longer has the machine. They were deleted or
 * replaced on purpose, so they should not look like failures.
 *
 * @param served - the cluster's clouds, with their agents' latest reports
 */
export function labelRemovedMembers(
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
