import { formatCount } from '@muster/protocol/format/count.ts'
import type { MeshMember } from '@muster/protocol/wire/clusters/cluster-mesh.ts'
import type { ClusterMachine } from '@muster/protocol/wire/clusters/cluster-status.ts'
import type { MeshLink } from '@muster/protocol/wire/clusters/overview.ts'

/** What the overview needs of a member of the mesh. */
export type LinkedMember = Pick<MeshMember, 'peer' | 'cloud' | 'role' | 'status'>

/** The states of a machine that has joined and is running. */
const RUNNING: readonly ClusterMachine['state'][] = ['starting', 'ready', 'degraded', 'draining', 'unreachable']

/**
 * Summarizes each cloud's part in the mesh. A cloud without members has no link.
 * @param members - those that the coordinator follows, which are no workers
 * @param reported - the machines as their cloud agents see them. They count while that agent is alive
 */
export function listMeshLinks(
  clouds: readonly string[],
  members: readonly LinkedMember[],
  reported: readonly Pick<ClusterMachine, 'peer' | 'cloud' | 'state'>[],
): MeshLink[] {
  const followed = new Set<string>(members.map(({ peer }) => peer))
  const others = reported.filter(
    ({ peer, state }) => peer !== undefined && !followed.has(peer) && RUNNING.includes(state),
  )
  return clouds.flatMap((cloud) => {
    // Members that are gone are remembered for a while after their machines were deleted.
    const present = members.filter((one) => one.cloud === cloud && (one.status === 'alive' || one.status === 'suspect'))
    if (present.length === 0) return []
    const alive = present.filter(({ status }) => status === 'alive')
    const servers = alive.filter(({ role }) => role !== 'cloud-agent').length
    const hasAgent = servers < alive.length
    const workers = hasAgent ? others.filter((one) => one.cloud === cloud) : []
    const silent = workers.filter(({ state }) => state === 'unreachable').length
    const suspected = present.length - alive.length + silent
    return [{ cloud, hasAgent, machines: servers + workers.length - silent, suspected }]
  })
}

/** Formats a link, such as `cloud agent, 2 machines`. */
export function formatMeshLink({ hasAgent, machines, suspected }: MeshLink): string {
  return [
    ...(hasAgent ? ['cloud agent'] : []),
    ...(machines > 0 ? [formatCount(machines, 'machine')] : []),
    ...(suspected > 0 ? [`${suspected} not responding`] : []),
  ].join(', ')
}
