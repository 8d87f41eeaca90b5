import { parseInstanceName } from '@muster/clouds/cloud/instance-name.ts'
import type { Inventory } from './inventory.ts'

/** A gateway that `down` might remove. */
export interface Candidate {
  readonly cloud: string
  readonly hasCoordinator: boolean
  readonly inventory: Inventory
}

/** What else exists besides the clusters that `down` deletes. */
export interface Remainder {
  /** The other clusters, with their clouds. */
  readonly clusters: readonly { readonly name: string; readonly clouds: readonly string[] }[]
  /** The clouds of the user's gateways that are not candidates. */
  readonly gateways: readonly string[]
  /** The `clusterTag` of each deleted cluster. Undefined if they are unknown, because the coordinator is unreachable. */
  readonly deletedTags: readonly string[] | undefined
}

/** Decides which gateways stay. @returns the reasons by cloud */
export function findStayingGateways(
  candidates: readonly Candidate[],
  remainder: Remainder,
): ReadonlyMap<string, string> {
  const reasons = new Map<string, string>()
  for (const { cloud, inventory } of candidates) {
    const users = remainder.clusters.filter(({ clouds }) => clouds.includes(cloud)).map(({ name }) => name)
    if (users.length > 0) reasons.set(cloud, `it is used by ${users.join(', ')}`)
    else if (hasOtherMachines(inventory, remainder.deletedTags))
      reasons.set(cloud, 'it has machines of another cluster')
  }
  const dependents = [...remainder.clusters.map(({ name }) => name), ...remainder.gateways, ...reasons.keys()]
  for (const { cloud, hasCoordinator } of candidates) {
    if (hasCoordinator && !reasons.has(cloud) && dependents.length > 0)
      reasons.set(cloud, `it runs the coordinator of ${dependents.join(', ')}`)
  }
  return reasons
}

/** Guests of a shared cloud have clusters that its owner cannot list, but their machines have the gateway's tag. */
function hasOtherMachines({ machines }: Inventory, deletedTags: readonly string[] | undefined): boolean {
  const tags = new Set(machines.map(({ tags }) => parseInstanceName(tags?.name ?? '')?.clusterTag ?? ''))
  return deletedTags === undefined ? tags.size > 1 : [...tags].some((tag) => !deletedTags.includes(tag))
}
