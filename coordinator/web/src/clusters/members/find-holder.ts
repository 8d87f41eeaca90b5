import type { ClusterMesh, MeshMember } from '@muster/protocol/wire/clusters/cluster-mesh.ts'

/** Finds the member that joined with the given slot and generation, if any. */
export function findHolder(
  mesh: Pick<ClusterMesh, 'members'> | undefined,
  position: Pick<MeshMember, 'service' | 'cloud' | 'slot' | 'generation'>,
): MeshMember | undefined {
  return mesh?.members.find(
    (member) =>
      member.service === position.service &&
      member.cloud === position.cloud &&
      member.slot === position.slot &&
      member.generation === position.generation,
  )
}
