import type { ServicesMessage } from '../../control/messages.ts'

/** Formats the agent's membership state as a line; undefined for a regular member. */
export function formatMembershipState({
  cluster,
  standing,
}: Pick<ServicesMessage, 'cluster' | 'standing'>): string | undefined {
  const why = standing.problem === undefined ? '' : `: ${standing.problem}`
  switch (standing.phase) {
    case 'member':
      return undefined
    case 'joining':
      return `This machine is joining cluster ${cluster}${why}`
    case 'lapsed':
      return `This machine's certificate for cluster ${cluster} has expired; requesting a new one${why}`
    case 'refused':
      return `Cluster ${cluster} rejected this machine${why}`
    case 'left':
      return `This machine has left cluster ${cluster}`
    default:
      return `Cluster ${cluster}: ${standing.phase}${why}`
  }
}
