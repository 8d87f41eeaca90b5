import type { Cloud } from '@muster/protocol/wire/cloud-agents.ts'
import type { ClusterCloud, ClusterDefinition, ClusterService } from '@muster/protocol/wire/clusters.ts'
import type { DeployedMachines } from '@muster/protocol/wire/deployments.ts'
import { referenceOf } from '@muster/protocol/wire/sharing.ts'

/** The cloud that a definition means, among those that the account may use. */
export function knownCloud({ name, cloud = name }: ClusterCloud, known: readonly Cloud[]): Cloud | undefined {
  return known.find((one) => referenceOf(one) === cloud)
}

/**
 * The definition for these clouds instead of its own; those that it has keep their weight and bounds.
 *
 * @param wanted - as `referenceOf` has them
 */
export function onClouds(definition: ClusterDefinition, wanted: readonly string[]): ClusterDefinition {
  const taken = new Set<string>()
  const clouds = [...new Set(wanted)].map((reference) => {
    const named = definition.clouds.find(({ name, cloud = name }) => cloud === reference)
    const cloud = named ?? newCloud(reference, taken)
    taken.add(cloud.name)
    return cloud
  })
  return withClouds(definition, clouds)
}

/** Two people may have given their clouds the same name. */
function newCloud(reference: string, taken: ReadonlySet<string>): ClusterCloud {
  const [owner = '', name] = reference.split('/')
  if (name === undefined) return { name: reference }
  const isFree = !taken.has(name)
  return { name: isFree ? name : `${owner.replaceAll(/[^a-z0-9]+/g, '-')}-${name}`.slice(0, 63), cloud: reference }
}

/**
 * The definition with all clouds that still have machines of the cluster: those that it no longer names stay in it with
 * `max` 0, so that their agents hear of it and remove the machines.
 *
 * @param former - clouds of the definition before it
 */
export function withLeavingClouds(
  definition: ClusterDefinition,
  machines: readonly DeployedMachines[],
  former: readonly ClusterCloud[] = [],
): ClusterDefinition {
  const named = definition.clouds.map(({ name }) => name)
  const occupied = new Set(machines.filter(({ count }) => count > 0).map(({ cloud }) => cloud))
  const leaving = [...occupied]
    .filter((name) => !named.includes(name))
    .map((name) => {
      const { cloud } = former.find((one) => one.name === name) ?? {}
      return { name, ...(cloud === undefined ? {} : { cloud }), max: 0 }
    })
  return leaving.length === 0 ? definition : withClouds(definition, [...definition.clouds, ...leaving])
}

/** The definition with the agents that serve its clouds now, which admit their machines. */
export function withAgents(definition: ClusterDefinition, known: readonly Cloud[]): ClusterDefinition {
  const clouds = definition.clouds.map((cloud): ClusterCloud => {
    const { peer, report } = knownCloud(cloud, known) ?? {}
    return peer === undefined ? cloud : { ...cloud, agents: [{ peer, addresses: report?.addresses ?? [] }] }
  })
  return { ...definition, clouds }
}

function withClouds(definition: ClusterDefinition, clouds: readonly ClusterCloud[]): ClusterDefinition {
  const names = clouds.map(({ name }) => name)
  const services = definition.services.map((service) => withNamesIn(service, names))
  return { ...definition, clouds: [...clouds], services }
}

/** Names of flavors and images in other clouds are refused, so they go. */
function withNamesIn(service: ClusterService, clouds: readonly string[]): ClusterService {
  const { flavor, image, ...rest } = service
  return {
    ...rest,
    ...(flavor === undefined ? {} : { flavor: keepNames(flavor, clouds) }),
    ...(image === undefined ? {} : { image: keepNames(image, clouds) }),
  }
}

function keepNames<Wish extends { readonly names?: Readonly<Record<string, string>> }>(
  wish: Wish,
  clouds: readonly string[],
): Wish {
  if (wish.names === undefined) return wish
  return { ...wish, names: Object.fromEntries(Object.entries(wish.names).filter(([cloud]) => clouds.includes(cloud))) }
}
