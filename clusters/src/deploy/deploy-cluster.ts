import { renderAdmission } from '@muster/contexts/join/join-section.ts'
import { ApiError } from '@muster/protocol/api/api-error.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { allItems } from '@muster/protocol/api/paging.ts'
import type { CallOptions } from '@muster/protocol/api/requester.ts'
import { Secret } from '@muster/protocol/secret.ts'
import type { Cloud } from '@muster/protocol/wire/cloud-agents.ts'
import type { Cluster, ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import type { DeployedMachines, Deployment } from '@muster/protocol/wire/deployments.ts'
import { referenceOf } from '@muster/protocol/wire/sharing.ts'
import { Value } from 'typebox/value'
import { knownCloud, onClouds, withAgents, withLeavingClouds } from '../definition/definition-clouds.ts'
import { DeployError } from '../planning/deploy-error.ts'
import { type DeploymentStep, deploymentSteps } from '../planning/deployment-steps.ts'
import { type CountOverride, withCounts } from '../planning/machine-targets.ts'
import { type DeploymentPlan, planDeployment, type RunningCluster } from '../planning/plan-deployment.ts'
import { fetchCatalogs } from '../planning/read-offers.ts'
import { isPastEndTime } from './end-time.ts'
import { type BundleContents, pinContexts, sealBundle } from './parcel.ts'

/** Reasons that an error names; the plan has all. */
const MAX_REASONS = 5

/** A cluster to deploy, or to change. */
export interface DeploymentInput {
  readonly name: string
  readonly definition: ClusterDefinition
  /** Clouds to use instead of those of the definition: `NAME`, or `OWNER/NAME`. */
  readonly on?: readonly string[] | undefined
  readonly counts?: readonly CountOverride[]
}

/** All that a deployment would do; nothing has changed yet. */
export interface DeploymentDraft {
  readonly name: string
  /** With its agents, and its contexts at a version. */
  readonly definition: ClusterDefinition
  readonly plan: DeploymentPlan
  readonly machines: readonly DeployedMachines[]
  readonly steps: readonly DeploymentStep[]
  /** The definition that is deployed; undefined also when a newer one was published since. */
  readonly running: ClusterDefinition | undefined
  /** The cluster of this name and its last deployment, if there are any. */
  readonly present: Cluster | undefined
  readonly deployment: Deployment | undefined
  /** Of the agents, to which contexts are sealed. */
  readonly sealingKeys: readonly string[]
}

/** How a deployment is planned. */
export interface DraftOptions extends CallOptions {
  /** Epoch milliseconds. */
  readonly now: number
}

/**
 * Plans a deployment: matches the clouds of the definition with those of the account, asks what they offer, and compares
 * with what runs.
 *
 * @throws {DeployError} unknown-cloud, unknown-service, count-refused, unknown-context, cluster-ending, time-over
 */
export async function draftDeployment(
  api: ApiClient,
  { name, definition: wished, on, counts = [] }: DeploymentInput,
  { now, ...options }: DraftOptions,
): Promise<DeploymentDraft> {
  requireTime(wished, now)
  const clouds = await allItems((page) => api.clouds.list(page), options)
  requireClouds(on ?? [], clouds)
  const [present] = (await api.clusters.list({ ...options, name })).items
  const deployment = present === undefined ? undefined : await findDeployment(api, present.id, options)
  if (deployment?.state === 'ending') {
    throw new DeployError('cluster-ending', `The machines of ${name} are being deleted`, {
      hint: 'Wait until none is left, or give the new cluster another name.',
    })
  }
  const running = runningCluster(present, deployment)
  const placed = on === undefined ? wished : onClouds(wished, on)
  const former = present?.definition.clouds ?? []
  const chosen = withLeavingClouds(withCounts(placed, counts), running?.machines ?? [], former)
  const definition = await pinContexts(api, withAgents(chosen, clouds), { ...options, running: running?.definition })
  const userDataBytes = joinBytes(definition)
  const answers = await fetchCatalogs(api.clouds, definition.clouds, clouds, { ...options, userDataBytes })
  const plan = planDeployment(definition, answers, { running, counts })
  const machines = deployedMachines(plan)
  const steps = deploymentSteps(running, { definition, machines })
  const sealingKeys = definition.clouds.flatMap((cloud) => knownCloud(cloud, clouds)?.sealing ?? [])
  const state = { running: running?.definition, present, deployment }
  return { name, definition, plan, machines, steps, ...state, sealingKeys }
}

/** @throws {DeployError} machines-missing, no-agent - the draft cannot be deployed */
export function requireDeployable({ plan, sealingKeys }: DeploymentDraft): void {
  if (plan.missing.length > 0) {
    const missing = plan.missing.map(({ service, count }) => `${count} of ${service}`).join(', ')
    throw new DeployError('machines-missing', `The clouds cannot provide all machines; missing: ${missing}`, {
      hint: `${reasonsOf(plan)}Choose other clouds with --on, or change the definition.`,
    })
  }
  if (sealingKeys.length > 0) return
  throw new DeployError('no-agent', 'No cloud of this cluster has an agent yet', {
    hint: 'Add a cloud with "muster cloud add NAME", and run its agent.',
  })
}

/** Why clouds do not give the machines that are missing, as sentences. */
function reasonsOf({ machines, missing }: DeploymentPlan): string {
  const lacking = machines.filter(({ service }) => missing.some((one) => one.service === service))
  const reasons = lacking.flatMap(({ cloud, reason }) => (reason === undefined ? [] : [`${cloud}: ${reason}. `]))
  return [...new Set(reasons)].slice(0, MAX_REASONS).join('')
}

/** What goes to the agents with a deployment. */
export interface SealedContents {
  /** Left out: contexts and secrets stay as they were sealed last. */
  readonly contents: BundleContents | undefined
  /** Sealing keys of the owner's clients, which can change the cluster later. */
  readonly clients: readonly string[]
}

/**
 * Starts a deployment: publishes the definition if it is another one, then hands the machines to the agents. From then on
 * they do the rest by themselves.
 *
 * @throws {ApiError} deployment-changed, precondition-failed - somebody else was faster
 * @throws {OrderError} too-large - before anything has changed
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
  // An id of the same length tells whether it fits.
  await seal(draft.present?.id ?? `clu_${'0'.repeat(26)}`)
  const cluster = await publish(api, draft, options)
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

/** Whether the contexts that were sealed last are still the right ones, for the right agents. */
export function keepsContents({ present, definition, deployment }: DeploymentDraft): boolean {
  const contentsOf = ({ services, clouds }: ClusterDefinition) => [
    services.map(({ context, parameters }) => [context ?? '', parameters ?? {}]),
    clouds.map(({ agents = [] }) => agents.map(({ peer }) => peer)),
  ]
  const isSame = present !== undefined && Value.Equal(contentsOf(present.definition), contentsOf(definition))
  return isSame && deployment?.state === 'running' && deployment.definitionVersion === present.version
}

async function publish(api: ApiClient, draft: DeploymentDraft, options: CallOptions): Promise<Cluster> {
  const { name, definition, present } = draft
  if (present === undefined) return (await api.clusters.create({ name, ...definition }, options)).value
  if (Value.Equal(present.definition, definition)) return present
  const { etag } = await api.clusters.get(present.id, options)
  return (await api.clusters.define(present.id, definition, etag, options)).value
}

/** The last deployment of a cluster; undefined before the first. */
export async function findDeployment(
  api: ApiClient,
  clusterId: string,
  options: CallOptions,
): Promise<Deployment | undefined> {
  try {
    return await api.clusters.deployment(clusterId, options)
  } catch (error) {
    // A coordinator without deployments has no such page.
    if (error instanceof ApiError && error.status === 404) return undefined
    throw error
  }
}

function runningCluster(present: Cluster | undefined, deployment: Deployment | undefined): RunningCluster | undefined {
  if (present === undefined || deployment?.state !== 'running') return undefined
  const { machines, drained } = deployment
  const isDeployed = deployment.definitionVersion === present.version
  return { definition: isDeployed ? present.definition : undefined, machines, drained }
}

function requireTime(definition: ClusterDefinition, now: number): void {
  if (!isPastEndTime(definition, now)) return
  throw new DeployError('time-over', `The definition ends the cluster at ${definition.endsAt}, which is in the past`, {
    hint: 'Change endsAt, or leave it out.',
  })
}

function requireClouds(names: readonly string[], known: readonly Cloud[]): void {
  const references = known.map(referenceOf)
  const unknown = names.find((name) => !references.includes(name))
  if (unknown === undefined) return
  throw new DeployError('unknown-cloud', `You have no cloud "${unknown}"`, {
    hint: known.length === 0 ? 'Add one: muster cloud add NAME' : `You have ${references.join(', ')}.`,
  })
}

/** Services without a machine are named too: their agents know then what to make when more are needed. */
function deployedMachines({ machines }: DeploymentPlan): readonly DeployedMachines[] {
  return machines.flatMap(({ service, cloud, count, flavor, image }) =>
    flavor === undefined || image === undefined ? [] : [{ service, cloud, count, flavor: flavor.id, image: image.id }],
  )
}

/** Bytes of the section with which a machine joins, the longest of all agents. */
function joinBytes({ clouds }: ClusterDefinition): number {
  const sections = clouds.flatMap(({ agents = [] }) =>
    agents.map(({ peer, addresses }) => {
      const names = { cluster: `clu_${'0'.repeat(26)}`, coordinator: peer, issuer: peer }
      return renderAdmission({ ...names, addresses, token: new Secret('0'.repeat(43)) }).length
    }),
  )
  return Math.max(0, ...sections)
}
