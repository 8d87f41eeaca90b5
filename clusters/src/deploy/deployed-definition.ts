import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { CallOptions } from '@muster/protocol/api/requester.ts'
import type { Cluster, ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { Deployment } from '@muster/protocol/wire/clusters/deployments.ts'
import { compareDefinitions, type DefinitionDifference } from '../definition/compare-definitions.ts'
import type { DeploymentDraft } from './deploy-cluster.ts'

/** The definition that the agents are running, which may not be the newest. Undefined if the cluster is not running. */
export async function deployedDefinition(
  api: ApiClient,
  cluster: Cluster | undefined,
  deployment: Deployment | undefined,
  options: CallOptions,
): Promise<ClusterDefinition | undefined> {
  if (cluster === undefined || deployment?.state !== 'running') return undefined
  return await definitionToRevise(api, cluster, deployment, options)
}

/**
 * The most recently deployed version of the definition. Scaling and migration start from this version, so they never
 * deploy changes that were saved but not yet deployed.
 */
export async function definitionToRevise(
  api: ApiClient,
  cluster: Cluster,
  deployment: Deployment,
  options: CallOptions,
): Promise<ClusterDefinition> {
  if (deployment.definitionVersion === cluster.version) return cluster.definition
  return (await api.clusters.version(cluster.id, deployment.definitionVersion, options)).definition
}

/**
 * Diffs a draft against the running definition. The diff includes changes that affect no machine immediately, such as
 * limits, weights, budget and end time.
 */
export async function definitionChanges(
  api: ApiClient,
  { existingCluster, deployment, definition }: DeploymentDraft,
  options: CallOptions,
): Promise<readonly DefinitionDifference[]> {
  const before = await deployedDefinition(api, existingCluster, deployment, options)
  if (before === undefined) return []
  // A removed cloud stays in the deployed definition with `max: 0` until the next deployment. Do not report it as
  // removed again.
  const clouds = before.clouds.filter(
    ({ name, max }) => max !== 0 || definition.clouds.some((cloud) => cloud.name === name),
  )
  return compareDefinitions({ ...before, clouds }, definition)
}
