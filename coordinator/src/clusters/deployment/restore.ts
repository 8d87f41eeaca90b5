import { restoredNameOf } from '@muster/clusters/revisions/restored-name.ts'
import { type SignedDeployment, verifyDeployment } from '@muster/clusters/revisions/verify-revision.ts'
import { digestText } from '@muster/contexts/context/digest.ts'
import { OrderError } from '@muster/protocol/orders/order-error.ts'
import { openTrustedDefinition, type SignedDefinition } from '@muster/protocol/orders/signed-definition.ts'
import { HOUR_MS } from '@muster/protocol/time/units.ts'
import type { Keyring } from '@muster/protocol/wire/accounts/keyring.ts'
import type { AgentExchange, ReceivedDeployment } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { DeploymentRequest } from '@muster/protocol/wire/clusters/signed-clusters.ts'
import { MAX_MESSAGE_LENGTH } from '@muster/protocol/wire/common.ts'
import { accessOf } from '../../access.ts'
import { emitCloudEvent } from '../../clouds/change.ts'
import { ApiError } from '../../http/errors/api-error.ts'
import { advanceKeyring, latestKeyring } from '../../orders/keyring.ts'
import type { Parts } from '../../parts.ts'
import { hasDiskSpace } from '../../storage-quota.ts'
import type { EnrolledCloud } from '../../store/clouds/clouds.ts'
import type { StoredCluster } from '../../store/clusters/clusters.ts'
import type { CloudCluster } from '../../store/clusters/deployed-clouds.ts'
import type { StoredDeployment } from '../../store/clusters/deployments.ts'
import type { RefusedUpload } from '../../store/clusters/refused-uploads.ts'
import type { Transaction } from '../../store/store.ts'
import { eventOf } from '../change.ts'
import { openStatements, type Statements } from './open-statements.ts'
import { logForCluster, settleDeployment } from './settle.ts'
import { assignCloud, dismissCloud, type Part, requireSpaceFor, storeRevision } from './store-revision.ts'

/*
 * After the store is restored from a backup, agents have clusters and revisions that it lacks. Everything that they have is
 * signed by its owner, so the coordinator requests it, verifies it, and lists the cluster again.
 */

/** Errors that pass with time. After any other, the upload is requested again only if the owner's keyring changes. */
const TRANSIENT: readonly string[] = ['too-many', 'quota-exceeded', 'storage-full', 'slow-down', 'cluster-name-taken']
const RETRY_MS = HOUR_MS

/** A verified upload. */
type Upload = Statements & { readonly deployment: SignedDeployment }

/** Whether a cloud was written off although no signed revision has ended the cluster there. */
export function isWrittenOffRunning({ state, isFinal, farewellRevision }: CloudCluster): boolean {
  return state === 'forgotten' && !isFinal && farewellRevision === null
}

/** Whether an agent has something of a cluster that the store lacks. @param stored - what is stored for that agent */
export function isOutOfSync(agentCopy: ReceivedDeployment, stored: CloudCluster | undefined): boolean {
  if (stored === undefined || isWrittenOffRunning(stored)) return true
  return (
    agentCopy.revision > stored.revision ||
    (agentCopy.revision === stored.revision && agentCopy.digest !== stored.digest)
  )
}

/** Explains a refused upload to the cluster's owner. */
export function formatRefusal({ reason }: RefusedUpload): string {
  return `This cloud’s agent runs another copy of the deployment than the coordinator has. ${reason} Deploy the cluster again.`
}

/** Stores the deployment that an agent has uploaded, if any, or records why that is not possible. */
export async function restoreCluster(
  parts: Parts,
  cloud: EnrolledCloud,
  { upload, received }: Pick<AgentExchange, 'upload' | 'received'>,
): Promise<void> {
  const agentCopy = received.find(({ cluster }) => cluster === upload?.cluster)
  if (upload === undefined || agentCopy === undefined) return
  try {
    await parts.store.write(async (tx) => {
      if ((await tx.clouds.byToken(cloud.agent.tokenHash)) === undefined) return
      const served = await tx.deployedClouds.clustersOf(cloud.id, cloud.agent.peer)
      const stored = served.find(({ clusterId }) => clusterId === agentCopy.cluster)
      if (isOutOfSync(agentCopy, stored)) await adopt(parts, tx, cloud, upload, agentCopy)
    })
  } catch (error) {
    if (!(error instanceof ApiError)) throw error
    await recordRefusal(parts, cloud, upload, agentCopy, error)
  }
}

/** @throws {ApiError} with a message for users */
async function adopt(
  parts: Parts,
  tx: Transaction,
  cloud: EnrolledCloud,
  request: DeploymentRequest,
  agentCopy: ReceivedDeployment,
): Promise<void> {
  const { upload, ownerId } = await verifyUpload(parts, tx, cloud, request)
  const { signed, deployment } = upload
  const digest = digestText(deployment.token)
  if (deployment.revision !== agentCopy.revision || digest !== agentCopy.digest) {
    throw refusal('The agent uploaded another revision than it reported.')
  }
  const clouds = await findClouds(tx, cloud, ownerId, deployment)
  const own = clouds.find(({ cloudId }) => cloudId === cloud.id)
  if (own === undefined) throw refusal('The deployment does not list this cloud’s agent.')
  const before = await tx.deployments.find(signed.cluster)
  const existing = await tx.clusters.byId(signed.cluster)
  if ([before, existing].some((row) => row !== undefined && row.ownerId !== ownerId)) {
    throw refusal('A cluster with its id belongs to another account.')
  }
  const isWrittenOff = before !== undefined && before.state !== 'running' && !before.isFinal
  if (existing === undefined && !isWrittenOff && (await tx.clusters.wasRemoved(signed.cluster))) {
    throw refusal('Its owner has deleted it.')
  }
  if (before?.revision === deployment.revision && before.digest !== digest) throw conflict()
  // Nothing has been delivered since a write-off, so the agent's revision is the one that runs, even if it is older.
  if (before !== undefined && deployment.revision <= before.revision && !isWrittenOff) {
    return await attachCloud(parts, tx, cloud, own, before)
  }
  const active = await tx.clusters.signedDefinition(signed.cluster)
  const isOutdated = active !== undefined && active.token !== signed.token && signed.serial <= active.serial
  if (isOutdated && !isWrittenOff) throw conflict()
  await relist(parts, tx, own, upload, { ownerId, clouds })
}

/** Verifies an upload against its owner's keyring, and stores the versions of the keyring that the store lacks. */
async function verifyUpload(
  parts: Parts,
  tx: Transaction,
  cloud: EnrolledCloud,
  request: DeploymentRequest,
): Promise<{ readonly upload: Upload; readonly ownerId: string }> {
  const claimed = readClaims(request)
  if (claimed === undefined) throw refusal('Its definition has an invalid signature.')
  const { accountId: ownerId } = claimed.authority.keyring
  if ((await tx.accounts.byId(ownerId)) === undefined) throw refusal('Its owner has no account on this coordinator.')
  const stored = await latestKeyring(tx, ownerId)
  // Any agent could make up an account's first keyring, so it is believed only if the cloud is that account's own.
  if (stored === undefined && cloud.ownerId !== ownerId) {
    throw refusal(
      'Its owner has no keys on this coordinator. It is listed again once the owner runs "muster device list".',
    )
  }
  const owner: Keyring = stored ?? { ...claimed.authority.keyring, version: 0 }
  const accessVersion = (await tx.clusters.signedDefinition(request.cluster))?.accessVersion
  const bundle = (await tx.deployments.texts(request.cluster))?.bundle ?? null
  const { deployment, ...statements } = openStatements(
    request,
    { cluster: request.cluster, owner, accessVersion },
    bundle,
    parts.clock.now(),
  )
  if (deployment === undefined) throw new Error('an upload always has a deployment')
  const { keyrings } = statements.signed.proofs
  await advanceKeyring(parts, tx, owner, stored === undefined ? keyrings.slice(-1) : keyrings)
  return { upload: { ...statements, deployment }, ownerId }
}

/**
 * The clouds of a deployment that the store knows. A cloud of the owner that was added after the backup has a new id once
 * its agent has enrolled again, so it is recognized by the agent's key.
 */
async function findClouds(
  tx: Transaction,
  uploader: EnrolledCloud,
  ownerId: string,
  { cluster: clusterId, agents }: SignedDeployment,
): Promise<readonly Part[]> {
  const found: Part[] = []
  for (const { cloud: name, cloudId, peer } of agents) {
    const signed = await tx.clouds.byId(cloudId)
    const [own] = await tx.clouds.byPeers(accessOf(ownerId), [peer])
    const isSharedAgain = uploader.agent.peer === peer && (await tx.shares.strongest([uploader.id], [ownerId])).size > 0
    const cloud = signed?.agent?.peer === peer ? signed : (own ?? (isSharedAgain ? uploader : undefined))
    if (cloud !== undefined)
      found.push({ clusterId, cloudId: cloud.id, name, peer, isGuest: cloud.ownerId !== ownerId })
  }
  return found
}

/** Stores a revision that is newer than the store's, and the cluster itself if it is missing. */
async function relist(
  parts: Parts,
  tx: Transaction,
  uploader: Part,
  upload: Upload,
  { ownerId, clouds }: { readonly ownerId: string; readonly clouds: readonly Part[] },
): Promise<void> {
  const { signed, deployment } = upload
  const { revision } = deployment
  const cluster = (await tx.clusters.byId(signed.cluster)) ?? (await insertCluster(parts, tx, ownerId, signed))
  await requireSpaceFor(parts, tx, cluster, upload, ownerId)
  // The agents may have machines, even if the stored deployment has ended.
  await tx.deployments.setState(cluster.id, 'running')
  await storeRevision(parts, tx, cluster, upload, { clouds, actor: uploader.cloudId })
  await tx.refusedUploads.remove(uploader.cloudId, cluster.id)
  const { version } = (await tx.clusters.signedDefinition(cluster.id)) ?? signed
  const unknown = deployment.agents
    .filter(({ cloud }) => !clouds.some(({ name }) => name === cloud))
    .map(({ cloud }) => cloud)
  const lines = [
    `Recovered revision ${revision} from this cloud’s agent, because the coordinator had lost it or had written off the cloud.`,
    ...(cluster.name === signed.name
      ? []
      : [`The cluster is listed as ${cluster.name}, because the name ${signed.name} is taken.`]),
    ...(version === signed.version
      ? []
      : [`Its definition, formerly version ${signed.version}, is now version ${version}.`]),
    ...(unknown.length === 0
      ? []
      : [
          `The coordinator does not know the agent of ${unknown.join(', ')}: add the cloud and enroll its agent again.`,
        ]),
  ]
  await logForCluster(parts, tx, uploader, {
    text: lines.join(' ').slice(0, MAX_MESSAGE_LENGTH),
    isProblem: unknown.length > 0,
  })
}

/** Inserts a cluster without a version, which `storeRevision` adds. @throws {ApiError} too-many, cluster-name-taken */
async function insertCluster(
  parts: Parts,
  tx: Transaction,
  ownerId: string,
  signed: SignedDefinition,
): Promise<StoredCluster> {
  if ((await tx.clusters.count(ownerId)) >= parts.limits.clustersPerAccount) {
    throw new ApiError('too-many', 'Its owner has too many clusters.')
  }
  const now = parts.clock.now()
  const { cluster: id, coordinator } = signed
  for (const name of [signed.name, restoredNameOf(signed)]) {
    const cluster = { id, ownerId, name, coordinator, version: 0, createdAt: now, updatedAt: now }
    if (!(await tx.clusters.insert(cluster))) continue
    await tx.events.append({ ...eventOf(cluster, now), type: 'cluster-created', data: { name } })
    return cluster
  }
  throw new ApiError('cluster-name-taken', 'Its owner has another cluster with its name.')
}

/** Connects an agent that the store did not know to the stored revision, which is at least as new as the agent's. */
async function attachCloud(
  parts: Parts,
  tx: Transaction,
  cloud: EnrolledCloud,
  part: Part,
  stored: StoredDeployment,
): Promise<void> {
  const texts = await tx.deployments.texts(stored.clusterId)
  const signed = texts && readClaims(texts)
  if (texts === undefined || signed === undefined) throw conflict()
  const listed = verifyStored(signed, texts.deployment).agents.find(({ peer }) => peer === part.peer)
  // The agent may have machines, so the owner has to wait for it again.
  const deployment = stored.state === 'ended' ? ({ ...stored, state: 'ending' } as const) : stored
  await tx.deployments.update(deployment)
  await assignCloud(parts, tx, { ...part, name: listed?.cloud ?? part.name }, deployment)
  const assigned = await tx.deployedClouds.find(part)
  if (listed === undefined && assigned !== undefined) await dismissCloud(tx, assigned)
  await tx.refusedUploads.remove(cloud.id, stored.clusterId)
  await settleDeployment(parts, tx, stored.clusterId, cloud.id)
}

async function recordRefusal(
  parts: Parts,
  cloud: EnrolledCloud,
  upload: DeploymentRequest,
  { cluster: clusterId, digest }: ReceivedDeployment,
  error: ApiError,
): Promise<void> {
  const now = parts.clock.now()
  const claimed = readClaims(upload)
  const reason = error.code === 'quota-exceeded' ? 'Its owner’s storage is full.' : error.message
  const refused = {
    cloudId: cloud.id,
    clusterId,
    digest,
    name: claimed?.name ?? null,
    ownerId: claimed?.authority.keyring.accountId ?? null,
    reason,
    refusedAt: now,
    retryAt: TRANSIENT.includes(error.code) ? now + RETRY_MS : null,
  }
  parts.log.warn({ cloud: cloud.id, cluster: clusterId, reason }, 'failed to recover a cluster from its agent')
  if (!hasDiskSpace(parts, JSON.stringify(refused).length)) return
  await parts.store.write(async (tx) => {
    if ((await tx.clouds.byToken(cloud.agent.tokenHash)) === undefined) return
    await tx.refusedUploads.save(refused)
    await emitCloudEvent(tx, cloud, { type: 'cloud-changed', at: now, actor: cloud.id })
    if ((await tx.deployedClouds.find(refused)) !== undefined) await settleDeployment(parts, tx, clusterId, cloud.id)
  })
}

/** What a definition says about itself, unverified. Undefined if it is malformed. */
function readClaims({ definition }: Pick<DeploymentRequest, 'definition'>): SignedDefinition | undefined {
  try {
    return openTrustedDefinition(definition)
  } catch (error) {
    if (error instanceof OrderError) return undefined
    throw error
  }
}

function verifyStored(signed: SignedDefinition, token: string): SignedDeployment {
  try {
    return verifyDeployment(signed, token)
  } catch (error) {
    throw error instanceof OrderError ? conflict() : error
  }
}

function refusal(reason: string): ApiError {
  return new ApiError('wrong-statement', reason)
}

function conflict(): ApiError {
  return refusal('The cluster was changed both before and after the coordinator was restored from a backup.')
}
