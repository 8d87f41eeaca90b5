import { renderAdmission } from '@muster/contexts/join/join-section.ts'
import { ApiError } from '@muster/protocol/api/api-error.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { allItems } from '@muster/protocol/api/paging.ts'
import type { CallOptions } from '@muster/protocol/api/requester.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { Cloud } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { DeploymentWithStatus } from '@muster/protocol/wire/clusters/cluster-status.ts'
import type { Cluster, ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { DeployedMachines, Deployment } from '@muster/protocol/wire/clusters/deployments.ts'
import { Value } from 'typebox/value'
import { replaceClouds, resolveCloud, withAgents, withRemovedClouds } from '../definition/definition-clouds.ts'
import { DeployError } from '../planning/deploy-error.ts'
import { type DeploymentStep, deploymentSteps } from '../planning/deployment-steps.ts'
import { fetchCatalogs } from '../planning/fetch-catalogs.ts'
import { applyCountOverrides, type CountOverride } from '../planning/machine-targets.ts'
import { type DeploymentPlan, planDeployment, type RunningCluster } from '../planning/plan-deployment.ts'
import { type BundleContents, pinContexts, sealBundle } from './context-bundle.ts'
import { isPastEndTime } from './end-time.ts'

/** Maximum number of reasons in an error message. The plan lists all of them. */
const MAX_REASONS = 5

/** A cluster to deploy or update. */
export interface DeploymentInput {
  readonly name: string
  readonly definition: ClusterDefinition
  /** Overrides the definition's clouds. Each is `NAME` or `OWNER/NAME`. */
  readonly on?: readonly string[] | undefined
  readonly counts?: readonly CountOverride[]
}

/** A planned deployment that has not been applied yet. */
export interface DeploymentDraft {
  readonly name: string
  /** The definition with its agents filled in and its contexts pinned to versions. */
  readonly definition: ClusterDefinition
  readonly plan: DeploymentPlan
  readonly machines: readonly DeployedMachines[]
  readonly steps: readonly DeploymentStep[]
  /** The currently deployed definition. Undefined if none is deployed, or if a newer version has been saved since. */
  readonly running: ClusterDefinition | undefined
  /** The existing cluster with this name, and its latest deployment, if any. */
  readonly existingCluster: Cluster | undefined
  readonly deployment: Deployment | undefined
  /** The agents' public keys, to which the contexts are sealed. */
  readonly sealingKeys: readonly string[]
}

/** Options for `draftDeployment`. */
export interface DraftOptions extends CallOptions {
  /** Epoch milliseconds. */
  readonly now: number
}

/**
 * Plans a deployment: resolves the definition's clouds, fetches their catalogs, and diffs the result against what is
 * running.
 *
 * @throws {DeployError} unknown-cloud, unknown-service, count-refused, unknown-context, cluster-ending, time-over
 */
export async function draftDeployment(
  api: ApiClient,
  { name, definition: inputDefinition, on, counts = [] }: DeploymentInput,
  { now, ...options }: DraftOptions,
): Promise<DeploymentDraft> {
  requireFutureEnd(inputDefinition, now)
  const clouds = await allItems((page) => api.clouds.list(page), options)
  requireClouds(on ?? [], clouds)
  const [existingCluster] = (await api.clusters.list({ ...options, name })).items
  const deployment = existingCluster === undefined ? undefined : await findDeployment(api, existingCluster.id, options)
  if (deployment?.state === 'ending') {
    throw new DeployError('cluster-ending', `The machines of ${name} are being deleted`, {
      hint: 'Wait until they are gone, or give the new cluster another name.',
    })
  }
  const running = runningCluster(existingCluster, deployment)
  const withRequestedClouds = on === undefined ? inputDefinition : replaceClouds(inputDefinition, on)
  const previousClouds = existingCluster?.definition.clouds ?? []
  const withOverrides = withRemovedClouds(
    applyCountOverrides(withRequestedClouds, counts),
    running?.machines ?? [],
    previousClouds,
  )
  const definition = await pinContexts(api, withAgents(withOverrides, clouds), {
    ...options,
    running: running?.definition,
  })
  const userDataBytes = joinSectionBytes(definition)
  const catalogs = await fetchCatalogs(api.clouds, definition.clouds, clouds, { ...options, userDataBytes })
  const plan = planDeployment(definition, catalogs, { running, counts })
  const machines = deployedMachines(plan)
  const steps = deploymentSteps(running, { definition, machines })
  const sealingKeys = definition.clouds.flatMap((cloud) => resolveCloud(cloud, clouds)?.sealing ?? [])
  const state = { running: running?.definition, existingCluster, deployment }
  return { name, definition, plan, machines, steps, ...state, sealingKeys }
}

/** Checks that a draft can be deployed. @throws {DeployError} machines-missing, no-agent */
export function requireDeployable({ plan, sealingKeys }: DeploymentDraft): void {
  if (plan.missing.length > 0) {
    const missing = plan.missing.map(({ service, count }) => `${count} of ${service}`).join(', ')
    throw new DeployError('machines-missing', `Not enough capacity; missing machines: ${missing}`, {
      hint: `${formatShortfallReasons(plan)}Choose other clouds with --on, or change the definition.`,
    })
  }
  if (sealingKeys.length > 0) return
  throw new DeployError('no-agent', 'No cloud of this cluster has an agent yet', {
    hint: 'Add a cloud with "muster cloud add NAME", and run its agent.',
  })
}

/** Formats each cloud's reason for not providing the missing machines. */
function formatShortfallReasons({ machines, missing }: DeploymentPlan): string {
  const shortEntries = machines.filter(({ service }) => missing.some((shortfall) => shortfall.service === service))
  const reasons = shortEntries.flatMap(({ cloud, reason }) => (reason === undefined ? [] : [`${cloud}: ${reason}. `]))
  return [...new Set(reasons)].slice(0, MAX_REASONS).join('')
}

/** The contexts and secrets that are sent to the agents with a deployment. */
export interface SealedContents {
  /** If undefined, the previously sealed contexts and secrets are kept. */
  readonly contents: BundleContents | undefined
  /** Sealing keys of the owner's clients, so that those clients can decrypt the bundle and update the cluster later. */
  readonly clients: readonly string[]
}

/**
 * Applies a draft: saves the definition if it changed, then submits the desired machines. The cloud agents then create
 * and delete machines to match.
 *
 * @throws {ApiError} deployment-changed, precondition-failed - the cluster was changed concurrently
 * @throws {OrderError} too-large - thrown before anything is changed
 */
export async function startDeployment(
  api: ApiClient,
  draft: DeploymentDraft,
  { contents, clients }: SealedContents,
  options: CallOptions,
): Promise<{ readonly cluster: Cluster; readonly deployment: Deployment }> {
  requireDeployable(draft)
  const recipients = [...draft.sealingKeys, ...clients]
  const seal = async (cluster: string) =>
    contents === undefined ? {} : { bundle: await sealBundle({ cluster, ...contents }, recipients) }
  // Seal once up front to check the size. A new cluster has no id yet, so use a dummy of the same length.
  await seal(draft.existingCluster?.id ?? `clu_${'0'.repeat(26)}`)
  const cluster = await saveDefinition(api, draft, options)
  const deployment = await api.clusters.deploy(
    cluster.id,
    {
      after: draft.deployment?.revision ?? 0,
      definitionVersion: cluster.version,
      machines: [...draft.machines],
      ...(await seal(cluster.id)),
    },
    options,
  )
  return { cluster, deployment }
}

/** Whether the previously sealed bundle can be reused: contexts, parameters and agents are all unchanged. */
export function canReuseBundle({ existingCluster, definition, deployment }: DeploymentDraft): boolean {
  const contentsOf = ({ services, clouds }: ClusterDefinition) => [
    services.map(({ context, parameters }) => [context ?? '', parameters ?? {}]),
    clouds.map(({ agents = [] }) => agents.map(({ peer }) => peer)),
  ]
  const isSame =
    existingCluster !== undefined && Value.Equal(contentsOf(existingCluster.definition), contentsOf(definition))
  return isSame && deployment?.state === 'running' && deployment.definitionVersion === existingCluster.version
}

async function saveDefinition(api: ApiClient, draft: DeploymentDraft, options: CallOptions): Promise<Cluster> {
  const { name, definition, existingCluster } = draft
  if (existingCluster === undefined) return (await api.clusters.create({ name, ...definition }, options)).value
  if (Value.Equal(existingCluster.definition, definition)) return existingCluster
  const { etag } = await api.clusters.get(existingCluster.id, options)
  return (await api.clusters.define(existingCluster.id, definition, etag, options)).value
}

/** The latest deployment of a cluster; undefined if it was never deployed. */
export async function findDeployment(
  api: ApiClient,
  clusterId: string,
  options: CallOptions,
): Promise<DeploymentWithStatus | undefined> {
  try {
    return await api.clusters.deployment(clusterId, options)
  } catch (error) {
    // Check the HTTP status rather than the error code: a coordinator without deployment support lacks this route and
    // returns a generic 404.
    if (error instanceof ApiError && error.status === 404) return undefined
    throw error
  }
}

function runningCluster(
  existingCluster: Cluster | undefined,
  deployment: Deployment | undefined,
): RunningCluster | undefined {
  if (existingCluster === undefined || deployment?.state !== 'running') return undefined
  const { machines, drained } = deployment
  const isDeployed = deployment.definitionVersion === existingCluster.version
  return { definition: isDeployed ? existingCluster.definition : undefined, machines, drained }
}

function requireFutureEnd(definition: ClusterDefinition, now: number): void {
  if (!isPastEndTime(definition, now)) return
  throw new DeployError('time-over', `endsAt (${definition.endsAt}) is in the past`, {
    hint: 'Change or remove "endsAt".',
  })
}

function requireClouds(names: readonly string[], availableClouds: readonly Cloud[]): void {
  const references = availableClouds.map(referenceOf)
  const unknownName = names.find((name) => !references.includes(name))
  if (unknownName === undefined) return
  throw new DeployError('unknown-cloud', `You have no cloud "${unknownName}"`, {
    hint: availableClouds.length === 0 ? 'Add one: muster cloud add NAME' : `You have ${references.join(', ')}.`,
  })
}

/**
 * Converts a plan to a deployment's machine entries. Includes entries with a count of 0, so that agents know which
 * flavor and image to use when they scale up.
 */
function deployedMachines({ machines }: DeploymentPlan): readonly DeployedMachines[] {
  return machines.flatMap(({ service, cloud, count, flavor, image }) =>
    flavor === undefined || image === undefined ? [] : [{ service, cloud, count, flavor: flavor.id, image: image.id }],
  )
}

/** Size in bytes of the largest `[muster]` join section among the cluster's agents. */
function joinSectionBytes({ clouds }: ClusterDefinition): number {
  const sections = clouds.flatMap(({ agents = [] }) =>
    agents.map(({ peer, addresses }) => {
      const names = { cluster: `clu_${'0'.repeat(26)}`, coordinator: peer, issuer: peer }
      return renderAdmission({ ...names, addresses, token: new Secret('0'.repeat(43)) }).length
    }),
  )
  return Math.max(0, ...sections)
}
