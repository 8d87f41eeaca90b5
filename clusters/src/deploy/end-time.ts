import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'

/** Whether the definition's `endsAt` has passed. @param now - epoch milliseconds */
export function isPastEndTime({ endsAt }: Pick<ClusterDefinition, 'endsAt'>, now: number): boolean {
  return endsAt !== undefined && Date.parse(endsAt) <= now
}
