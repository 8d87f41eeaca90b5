import { compareStrings } from '@muster/protocol/compare-strings.ts'
import type { ClusterMesh, MeshMember } from '@muster/protocol/wire/clusters/cluster-mesh.ts'
import { describeRole, STATUSES } from './format-member.ts'

/** Whether every search term occurs in one of the member's fields. */
export function matchesMember(member: MeshMember, search: string): boolean {
  const { cloud, role, status, peer, address, program, connection } = member
  const facts = [member.name, cloud, describeRole(role), status, peer, address, program, connection?.address]
  const text = facts.join('\n').toLowerCase()
  return search
    .toLowerCase()
    .split(/\s+/)
    .every((term) => text.includes(term))
}

/** Sort key of the member table. */
export type MemberOrder = 'name' | 'cloud' | 'status' | 'lastSeen' | 'rtt'

/** Sorts members. Ties are broken by cloud, service and slot, so rows do not jump around. */
export function sortMembers(
  members: readonly MeshMember[],
  order: MemberOrder,
  isDescending: boolean,
): readonly MeshMember[] {
  const compare = COMPARISONS[order]
  const sign = isDescending ? -1 : 1
  return members.toSorted((a, b) => sign * compare(a, b) || bySlot(a, b))
}

/** Default sort order for the map and the table: by cloud, service and slot, with the newest generation first. */
export function bySlot(a: MeshMember, b: MeshMember): number {
  return (
    Number(b.isSelf) - Number(a.isSelf) ||
    compareStrings(a.cloud, b.cloud) ||
    compareStrings(a.service, b.service) ||
    a.slot - b.slot ||
    b.generation - a.generation ||
    compareStrings(a.peer, b.peer)
  )
}

const COMPARISONS: Readonly<Record<MemberOrder, (a: MeshMember, b: MeshMember) => number>> = {
  name: (a, b) => Number(b.isSelf) - Number(a.isSelf) || compareStrings(a.service, b.service) || a.slot - b.slot,
  cloud: (a, b) => compareStrings(a.cloud, b.cloud),
  status: (a, b) => STATUSES.indexOf(a.status) - STATUSES.indexOf(b.status),
  lastSeen: (a, b) => compareMaybe(a.lastSeenAgoMs, b.lastSeenAgoMs),
  rtt: (a, b) => compareMaybe(a.connection?.rttMs, b.connection?.rttMs),
}

/** Sorts unknown values last. */
function compareMaybe(a: number | undefined, b: number | undefined): number {
  if (a === undefined || b === undefined) return Number(a === undefined) - Number(b === undefined)
  return a - b
}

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
