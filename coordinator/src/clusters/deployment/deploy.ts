import { signedDocumentOf } from '@muster/clusters/definition/signed-document.ts'
import { recordVacatedClouds } from '@muster/clusters/failover/singletons.ts'
import { MAX_AGENT_CLUSTERS } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { NewDeployment } from '@muster/protocol/wire/clusters/deployments.ts'
import { decideAccess } from '../../access.ts'
import { ApiError } from '../../http/errors/api-error.ts'
import type { Parts } from '../../parts.ts'
import { readPerson } from '../../sharing/person.ts'
import { requireStorage } from '../../storage-quota.ts'
import type { StoredCluster } from '../../store/clusters/clusters.ts'
import type { StoredDeployedCloud } from '../../store/clusters/deployed-clouds.ts'
import type { StoredDeployment } from '../../store/clusters/deployments.ts'
import type { Transaction } from '../../store/store.ts'
import { cloudTopic } from '../../topics.ts'
import { withoutGone } from './change.ts'
import { findForeignClouds, findMachineProblems } from './check.ts'
import { nextRevision, noneOf } from './revision.ts'
import { settleDeployment } from './settle.ts'
import { signRevision } from './sign.ts'

/** A cloud that a cluster will be deployed in. */
interface Part extends Pick<StoredDeployedCloud, 'clusterId' | 'cloudId' | 'name' | 'peer'> {
  /** The cloud belongs to another account. */
  readonly isGuest: boolean
}

/**
 * Deploys a cluster: sets the definition version and the machine counts for each cloud, and notifies the agents.
 *
 * @throws {ApiError} deployment-changed, invalid-deployment, cloud-not-yours, too-many, mesh-off, key-changed,
 * quota-exceeded, storage-full
 */
export async function deployCluster(
  parts: Parts,
  tx: Transaction,
  cluster: StoredCluster,
  input: NewDeployment,
): Promise<void> {
  const { id: clusterId, ownerId, name } = cluster
  const before = await tx.deployments.find(clusterId)
  if (input.after !== (before?.revision ?? 0)) throw new ApiError('deployment-changed')
  const definition = await chooseDefinition(tx, cluster, input.definitionVersion)
  await tx.clusters.approve(clusterId, definition.version)
  const { bundle = await tx.deployments.bundle(clusterId) } = input
  // An ended deployment has no machines left.
  const former = before?.state === 'running' ? before.machines : []
  const machines = recordVacatedClouds(
    { revision: before?.revision ?? 0, definition: definition.content, machines: former },
    input.machines,
  )
  const clouds = await findParts(tx, cluster, definition.content, parts.clock.now())
  requireFitting({ machines: input.machines, bundle }, definition.content, clouds)
  // Only a new bundle counts against the quota, so scaling down always works.
  if (input.bundle !== undefined) await requireStorage(parts, tx, ownerId, input.bundle.length)

  const served = await tx.deployedClouds.ofCluster(clusterId)
  const revision = nextRevision(before, served)
  const dropped = served.filter(
    (one) => one.farewellRevision === null && !clouds.some(({ cloudId }) => cloudId === one.cloudId),
  )
  if (before !== undefined && dropped.length > 0) await dismiss(parts, tx, cluster, { ...before, revision }, dropped)
  const drained = withoutGone(input.drained ?? before?.drained ?? [], served)
  const { pausedAt = null, leaving = [], destination = null } = before?.state === 'running' ? before : {}
  const next = { revision, definitionVersion: definition.version, machines, drained, pausedAt, leaving, destination }
  const { endsAt } = definition.content
  const signed = await signRevision(parts, tx, cluster, { ...next, isEnding: false, bundle, clouds })
  await tx.deployments.save(
    {
      clusterId,
      ownerId,
      state: 'running',
      changedAt: parts.clock.now(),
      endsAt: endsAt === undefined ? null : Date.parse(endsAt),
      ...next,
    },
    { signed, definition: definition.token, document: signedDocumentOf(name, definition.content), bundle },
  )
  for (const part of clouds) await assign(parts, tx, part, ownerId)
  for (const { cloudId } of [...clouds, ...dropped]) tx.notify(cloudTopic(cloudId))
  await settleDeployment(parts, tx, clusterId, ownerId)
}

/**
 * Returns the version to deploy. An editor's version is deployed only when the request names it, so one that is saved between
 * the owner's plan and this request never slips in.
 *
 * @throws {ApiError} not-found, deployment-changed
 */
async function chooseDefinition(tx: Transaction, cluster: StoredCluster, version: number | undefined) {
  const approved = await tx.clusters.approvedDefinition(cluster.id)
  if (approved === undefined) throw new ApiError('not-found')
  if (version === undefined || version === approved.version) return approved
  // Members never go back to an older version.
  const named = version > approved.version ? await tx.clusters.definition(cluster.id, version) : undefined
  if (named === undefined) throw new ApiError('deployment-changed')
  return named
}

/** @throws {ApiError} invalid-deployment, cloud-not-yours */
function requireFitting(
  { machines, bundle }: Pick<NewDeployment, 'machines'> & { readonly bundle: string | null },
  definition: ClusterDefinition,
  clouds: readonly Part[],
): void {
  const errors = findMachineProblems(machines, definition)
  if (bundle === null && definition.services.some(({ context }) => context !== undefined)) {
    errors.push({ pointer: '/bundle', detail: 'is required because services in the definition have contexts' })
  }
  if (errors.length > 0) throw new ApiError('invalid-deployment', undefined, { errors })
  const foreign = findForeignClouds(machines, new Set(clouds.map(({ name }) => name)))
  if (foreign.length > 0) throw new ApiError('cloud-not-yours', undefined, { errors: foreign })
}

/** @throws {ApiError} too-many */
async function assign({ limits }: Parts, tx: Transaction, part: Part, ownerId: string): Promise<void> {
  await tx.deployedClouds.assign(part)
  const served = await tx.deployedClouds.clustersOf(part.cloudId, part.peer)
  if (served.length > MAX_AGENT_CLUSTERS) {
    throw new ApiError('too-many', `The agent of ${part.name} already serves ${MAX_AGENT_CLUSTERS} clusters.`)
  }
  const own = served.filter((one) => one.ownerId === ownerId)
  if (part.isGuest && own.length > limits.clustersPerGuest) {
    throw new ApiError('too-many', `You already have ${limits.clustersPerGuest} clusters in ${part.name}.`)
  }
}

/**
 * Sends a final revision to the agents that the new definition no longer lists. It carries the previous definition,
 * because they would reject the new one.
 */
async function dismiss(
  parts: Parts,
  tx: Transaction,
  cluster: StoredCluster,
  last: StoredDeployment,
  dropped: readonly StoredDeployedCloud[],
): Promise<void> {
  const texts = await tx.deployments.order(cluster.id)
  if (texts === undefined) return
  const { revision, definitionVersion } = last
  const end = {
    revision,
    definitionVersion,
    isEnding: true,
    machines: noneOf(last.machines),
    drained: [],
    pausedAt: null,
    leaving: [],
    destination: null,
    bundle: null,
  }
  const order = await signRevision(parts, tx, cluster, end)
  const { definition, document } = texts
  const farewell = { cluster: cluster.id, revision, order, definition, document }
  for (const cloud of dropped) {
    await tx.deployedClouds.dismiss(cloud, farewell)
    if (cloud.state === 'serving') await tx.deployedClouds.setState(cloud, 'leaving')
  }
}

/** Returns the definition's clouds that have exactly one agent and that the cluster's owner can use. */
async function findParts(
  tx: Transaction,
  { id: clusterId, ownerId }: StoredCluster,
  { clouds }: ClusterDefinition,
  now: number,
): Promise<readonly Part[]> {
  const named = clouds.flatMap(({ name, cloud, agents = [] }) =>
    agents.length === 1 ? agents.map(({ peer }) => ({ name, cloud, peer })) : [],
  )
  const peers = named.map(({ peer }) => peer)
  const access = decideAccess(await readPerson(tx, { accountId: ownerId, requestedAt: now }), 'use')
  const known = await tx.clouds.byPeers(access, peers)
  const parts = named.map(async ({ name, cloud: reference, peer }): Promise<readonly Part[]> => {
    // Match the owner too: anyone can register a cloud with this agent key and share it.
    const owner = reference === undefined ? ownerId : (await tx.accounts.byLogin(reference.split('/')[0] ?? ''))?.id
    const cloud = known.find((one) => one.agent.peer === peer && one.ownerId === owner)
    return cloud === undefined ? [] : [{ clusterId, cloudId: cloud.id, name, peer, isGuest: cloud.ownerId !== ownerId }]
  })
  return (await Promise.all(parts)).flat()
}
