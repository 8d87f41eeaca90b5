import { isDeepStrictEqual } from 'node:util'
import { isPastEndTime } from '@muster/clusters/deploy/end-time.ts'
import type { SignedDeployment } from '@muster/clusters/revisions/verify-revision.ts'
import { digestText } from '@muster/contexts/context/digest.ts'
import { MAX_AGENT_CLUSTERS, MAX_GUEST_CLUSTERS } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import { ApiError } from '../../http/errors/api-error.ts'
import type { Parts } from '../../parts.ts'
import { emitResourceEvent } from '../../sharing/events.ts'
import { requireStorage } from '../../storage-quota.ts'
import type { StoredCluster } from '../../store/clusters/clusters.ts'
import type { StoredDeployedCloud } from '../../store/clusters/deployed-clouds.ts'
import type { StoredDeployment } from '../../store/clusters/deployments.ts'
import type { Transaction } from '../../store/store.ts'
import { cloudTopic } from '../../topics.ts'
import { syncAdministrators } from '../administrators.ts'
import type { Statements } from './open-statements.ts'
import { isGone, settleDeployment, stateWhen } from './settle.ts'

/** How many version numbers a signed definition can skip, which it does after a restore from backup. */
const MAX_VERSION_SKIP = 1000

/** A cloud that a cluster is deployed in. */
export interface Part extends Pick<StoredDeployedCloud, 'clusterId' | 'cloudId' | 'name' | 'peer'> {
  /** The cloud belongs to another account. */
  readonly isGuest: boolean
}

/** What else is known about a revision that is to be stored. */
export interface RevisionSource {
  /** The clouds that receive it. */
  readonly clouds: readonly Part[]
  /** The account or cloud that it came from. */
  readonly actor: string
}

/**
 * Checks that verified statements fit in the owner's quota. Only a larger document or bundle needs space, so that scaling
 * down always works. Ending a deployment also works with a full disk.
 *
 * @throws {ApiError} quota-exceeded, storage-full
 */
export async function requireSpaceFor(
  parts: Parts,
  tx: Transaction,
  { id, ownerId }: StoredCluster,
  { signed, document, definition, deployment, bundle }: Statements,
  actorId: string,
): Promise<void> {
  const active = await tx.clusters.signedDefinition(id)
  const stored = await tx.deployments.texts(id)
  const isSameDocument = active?.document === document
  const isSameSize = (bundle ?? '').length <= (stored?.bundle ?? '').length
  if (isSameDocument && stored !== undefined && (isSameSize || deployment?.state.isEnding === true)) return
  const sizeOf = (...texts: readonly (string | null | undefined)[]) =>
    texts.reduce((sum, text) => sum + (text?.length ?? 0), 0)
  const definitionBytes = sizeOf(signed.token, document) - sizeOf(active?.token, active?.document)
  const deploymentBytes = deployment
    ? sizeOf(deployment.token, signed.token, document, bundle) - sizeOf(...Object.values(stored ?? {}))
    : 0
  // A document that no stored version has becomes a new one.
  const latest = await tx.clusters.definition(id, signed.version)
  const isSaved = isSameDocument || isDeepStrictEqual(latest?.content, definition)
  const bytes = definitionBytes + deploymentBytes + (isSaved ? 0 : document.length)
  if (bytes > 0) await requireStorage(parts, tx, ownerId, bytes, actorId)
}

/**
 * Makes a verified definition the one that the cluster's members follow.
 *
 * @returns the stored version that has its content
 */
export async function activateDefinition(
  parts: Parts,
  tx: Transaction,
  cluster: StoredCluster,
  statements: Statements,
  actor: string,
): Promise<number> {
  const { signed, document } = statements
  const before = await tx.clusters.signedDefinition(cluster.id)
  const version = await storeVersion(parts, tx, cluster, statements, actor)
  const accessVersion = Math.max(before?.accessVersion ?? 0, signed.authority.access?.version ?? 0)
  const { serial, token, coordinator } = signed
  await tx.clusters.activate(cluster.id, { serial, version, accessVersion, token, document }, coordinator)
  await syncAdministrators(tx, cluster, signed, { at: parts.clock.now(), actor })
  return version
}

/**
 * Finds or adds the stored version of a signed definition. A deployment saves its definition this way, so that one that
 * loses a race leaves no version behind. After a restore from backup, the signed number may have been issued again.
 */
async function storeVersion(
  { clock }: Parts,
  tx: Transaction,
  cluster: StoredCluster,
  { signed, definition }: Statements,
  actor: string,
): Promise<number> {
  const { id: clusterId, name } = cluster
  const active = await tx.clusters.signedDefinition(clusterId)
  const isFree = signed.version > cluster.version && signed.version <= cluster.version + MAX_VERSION_SKIP
  for (const version of new Set(isFree ? [cluster.version] : [signed.version, active?.version ?? 0, cluster.version])) {
    if (isDeepStrictEqual((await tx.clusters.definition(clusterId, version))?.content, definition)) return version
  }
  const version = isFree ? signed.version : cluster.version + 1
  const at = clock.now()
  await tx.clusters.update({ ...cluster, version, updatedAt: at }, cluster.version)
  await tx.clusters.define({ clusterId, version, content: definition, createdAt: at })
  await emitResourceEvent(tx, cluster, { at, type: 'cluster-changed', actor, data: { name, version } })
  return version
}

/**
 * Stores a verified revision with its definition, and notifies the agents.
 *
 * @throws {ApiError} too-many
 */
export async function storeRevision(
  parts: Parts,
  tx: Transaction,
  cluster: StoredCluster,
  statements: Statements & { readonly deployment: SignedDeployment },
  { clouds, actor }: RevisionSource,
): Promise<void> {
  const { id: clusterId, ownerId } = cluster
  const { signed, document, definition, deployment, bundle } = statements
  const { revision, state } = deployment
  const now = parts.clock.now()
  const before = await tx.deployments.find(clusterId)
  const next: StoredDeployment = {
    clusterId,
    ownerId,
    revision,
    digest: digestText(deployment.token),
    ...stateWhen(state.isEnding || isPastEndTime(definition, now), before),
    definitionVersion: await activateDefinition(parts, tx, cluster, statements, actor),
    changedAt: now,
    endsAt: definition.endsAt === undefined ? null : Date.parse(definition.endsAt),
    desired: state,
  }
  await tx.deployments.save(next, { deployment: deployment.token, definition: signed.token, document, bundle })
  for (const part of await tx.deployedClouds.ofCluster(clusterId)) {
    if (!clouds.some(({ cloudId }) => cloudId === part.cloudId)) await dismissCloud(tx, part)
  }
  for (const part of clouds) await assignCloud(parts, tx, part, next)
  await settleDeployment(parts, tx, clusterId, actor)
}

/** Has the stored revision delivered to a cloud that it lists. @throws {ApiError} too-many */
export async function assignCloud(
  { limits }: Parts,
  tx: Transaction,
  part: Part,
  { ownerId, revision, isFinal }: StoredDeployment,
): Promise<void> {
  const before = await tx.deployedClouds.find(part)
  tx.notify(cloudTopic(part.cloudId))
  await tx.deployedClouds.assign(part)
  if (isFinal) {
    const state = before?.state === 'forgotten' ? 'forgotten' : 'leaving'
    await tx.deployedClouds.setState(part, { state, finalRevision: before?.finalRevision ?? revision })
  }
  if (before?.peer === part.peer) return
  const served = await tx.deployedClouds.clustersOf(part.cloudId, part.peer)
  if (served.length > MAX_AGENT_CLUSTERS) {
    throw new ApiError('too-many', `The agent of ${part.name} already serves ${MAX_AGENT_CLUSTERS} clusters.`)
  }
  const own = served.filter((one) => one.ownerId === ownerId)
  if (part.isGuest && own.length > limits.clustersPerGuest) {
    throw new ApiError('too-many', `You already have ${limits.clustersPerGuest} clusters in ${part.name}.`)
  }
  if (!part.isGuest || served.length <= MAX_GUEST_CLUSTERS.total) return
  const cloud = (await tx.clouds.ofCluster(part.clusterId)).find(({ id }) => id === part.cloudId)
  if (served.filter((one) => one.ownerId !== cloud?.ownerId).length > MAX_GUEST_CLUSTERS.total) {
    throw new ApiError('too-many', `Guests already have ${MAX_GUEST_CLUSTERS.total} clusters in ${part.name}.`)
  }
}

/**
 * Sends the stored revision, without its bundle, to an agent that it does not list. The agent then deletes its machines.
 * Until it has, or is written off, it gets later revisions too: they may confirm that a disk can be destroyed.
 */
export async function dismissCloud(tx: Transaction, part: StoredDeployedCloud): Promise<void> {
  const { clusterId: cluster, state, finalRevision, farewellRevision } = part
  if (farewellRevision !== null && (state === 'forgotten' || isGone(part))) return
  const revision = (await tx.deployments.find(cluster))?.revision
  const stored = await tx.deployments.texts(cluster)
  if (revision === undefined || stored === undefined) return
  const { bundle: _bundle, ...texts } = stored
  await tx.deployedClouds.dismiss(part, { cluster, revision, ...texts })
  const leaving = state === 'serving' ? 'leaving' : state
  await tx.deployedClouds.setState(part, { state: leaving, finalRevision: finalRevision ?? revision })
  tx.notify(cloudTopic(part.cloudId))
}
