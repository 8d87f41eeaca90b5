import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { CallOptions } from '@muster/protocol/api/requester.ts'
import type { Cluster, ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import type { Deployment } from '@muster/protocol/wire/deployments.ts'
import { compareDefinitions, type DefinitionDifference } from '../definition/compare-definitions.ts'
import type { DeploymentDraft } from './deploy-cluster.ts'

/** The definition that the agents of a cluster follow, which need not be the newest; undefined when it does not run. */
export async function deployedDefinition(
  api: ApiClient,
  cluster: Cluster | undefined,
  deployment: Deployment | undefined,
  options: CallOptions,
): Promise<ClusterDefinition | undefined> {
  if (cluster === undefined || deployment?.state !== 'running') return undefined
  return await definitionToRevise(api, cluster, deployment, options)
}

/** The version that was deployed last. Scaling and moving start from it, so they never deploy a version that was only saved. */
export async function definitionToRevise(
  api: ApiClient,
  cluster: Cluster,
  deployment: Deployment,
  options: CallOptions,
): Promise<ClusterDefinition> {
  if (deployment.definitionVersion === cluster.version) return cluster.definition
  return (await api.clusters.version(cluster.id, deployment.definitionVersion, options)).definition
}

/** What a draft changes in the definition of a cluster that runs: bounds, weights, budget and end touch no machine now. */
export async function definitionChanges(
  api: ApiClient,
  { present, deployment, definition }: DeploymentDraft,
  options: CallOptions,
): Promise<readonly DefinitionDifference[]> {
  const before = await deployedDefinition(api, present, deployment, options)
  if (before === undefined) return []
  // A cloud that was left stays with max 0 until the next deployment, although no file has it.
  const clouds = before.clouds.filter(
    ({ name, max }) => max !== 0 || definition.clouds.some((one) => one.name === name),
  )
  return compareDefinitions({ ...before, clouds }, definition)
}
