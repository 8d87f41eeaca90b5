import type { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'

/** Whether the machines of a cluster are to end, as its definition says. @param now - epoch milliseconds */
export function isOver({ endsAt }: Pick<ClusterDefinition, 'endsAt'>, now: number): boolean {
  return endsAt !== undefined && Date.parse(endsAt) <= now
}
