import { replaceClouds } from '@muster/clusters/definition/definition-clouds.ts'
import { writeClusterFile } from '@muster/clusters/definition/write-definition.ts'
import { fitFlavor, type NamedCatalog } from '@muster/clusters/planning/fit-flavor.ts'
import { isForPeople, userNameOf } from '@muster/clusters/planning/plan-users.ts'
import type { Cloud } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { NewCluster } from '@muster/protocol/wire/clusters/clusters.ts'

/** The person who creates a cluster. */
export interface Creator {
  readonly login: string
  readonly clouds: readonly Pick<Cloud, 'name' | 'owner'>[]
  /** Whether all of those clouds have the `process` driver. */
  readonly hasOnlyProcesses?: boolean
  /** The cloud that machine sizes are fitted to, as `muster up` does. */
  readonly target?: NamedCatalog | undefined
}

/**
 * Writes a template or someone else's definition as a file with the creator's clouds, and the creator as its admin.
 * Shared clouds are never chosen for her, because their owners would receive the cluster's secrets.
 */
export function startingText({ name, ...original }: NewCluster, { login, clouds, target }: Creator): string {
  const services = original.services.map((service) => {
    const flavor = { ...service.flavor, ...(target && fitFlavor(service, target, false)) }
    return Object.keys(flavor).length === 0 ? service : { ...service, flavor }
  })
  const definition = { ...original, services }
  const own = clouds.filter(({ owner }) => owner === undefined).map((cloud) => cloud.name)
  // Without any cloud to choose from, the original ones stay, so that the definition can be saved.
  const placed = clouds.length === 0 ? definition : replaceClouds(definition, own)
  const users = [{ name: userNameOf(login), admin: true }]
  return writeClusterFile(name, isForPeople(placed) ? { ...placed, users } : placed)
}
