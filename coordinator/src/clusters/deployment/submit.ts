import { isPastEndTime } from '@muster/clusters/deploy/end-time.ts'
import { isListedAs } from '@muster/clusters/revisions/restored-name.ts'
import { findForeignClouds } from '@muster/clusters/revisions/validate-machines.ts'
import type { SignedDeployment } from '@muster/clusters/revisions/verify-revision.ts'
import { digestText } from '@muster/contexts/context/digest.ts'
import { knowsClient } from '@muster/protocol/orders/keyring.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { DeployedMachines } from '@muster/protocol/wire/clusters/deployments.ts'
import type { SignedCluster, SignedClusterChange } from '@muster/protocol/wire/clusters/signed-clusters.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { decideAccess } from '../../access.ts'
import { ApiError } from '../../http/errors/api-error.ts'
import { advanceKeyring, latestKeyring } from '../../orders/keyring.ts'
import type { Parts } from '../../parts.ts'
import { emitResourceEvent } from '../../sharing/events.ts'
import { readPerson } from '../../sharing/person.ts'
import type { StoredCluster, StoredSignedDefinition } from '../../store/clusters/clusters.ts'
import type { DeploymentTexts, StoredDeployment } from '../../store/clusters/deployments.ts'
import type { Repositories } from '../../store/repositories.ts'
import type { Transaction } from '../../store/store.ts'
import { requireMeshes } from '../change.ts'
import { requireValidDefinition } from '../validate-definition.ts'
import { openStatements, type Statements } from './open-statements.ts'
import { activateDefinition, type Part, requireSpaceFor, storeRevision } from './store-revision.ts'

/**
 * How far an agent's report can push the revision number. Reports are not signed, and clients skip no more than this, so
 * a higher number would block every change.
 */
const MAX_REPORTED_SKIP = 1000

/**
 * The highest revision that can be reached by skipping numbers, as clients do after a restore from backup. It is far below
 * `highestRevisionAt`, so that a stolen client or a lying agent cannot make the owner wait for that limit to rise.
 */
const MAX_SKIPPED_TO = 50_000

/** Everything that is stored of a cluster's signed statements. */
interface Current {
  readonly active: StoredSignedDefinition | undefined
  readonly deployment: StoredDeployment | undefined
  readonly texts: DeploymentTexts | undefined
}

/** Returns the statements that a cluster runs on, exactly as they were submitted. */
export async function readSignedCluster({ store, meshes }: Parts, cluster: StoredCluster): Promise<SignedCluster> {
  // The rows must be of one revision, or the client would take a concurrent change for tampering.
  let current = await readCurrent(store.read, cluster.id)
  if (!isConsistent(current)) current = await store.write((tx) => readCurrent(tx, cluster.id))
  const { active, deployment, texts } = current
  const signed = {
    base: baseOf(current),
    latestRevision: await latestRevisionOf(store.read, deployment),
    coordinator: meshes?.identity.peer ?? cluster.coordinator,
    ...withoutUndefined({ definition: active?.token, document: active?.document }),
  }
  if (deployment === undefined || texts === undefined || texts.definition !== active?.token) return signed
  return {
    ...signed,
    deployment: texts.deployment,
    ...withoutUndefined({ bundle: texts.bundle ?? undefined }),
  }
}

/**
 * Verifies and stores a change that a client has signed. Repeating the last change does nothing.
 *
 * @param actor - the account that submits it
 * @throws {ApiError} deployment-changed, wrong-statement, mesh-off, invalid-cluster, invalid-deployment,
 * cloud-not-yours, too-many, quota-exceeded, storage-full
 */
export async function submitSignedChange(
  parts: Parts,
  tx: Transaction,
  cluster: StoredCluster,
  change: SignedClusterChange,
  actor: string,
): Promise<void> {
  const current = await readCurrent(tx, cluster.id)
  const { active, deployment: before, texts } = current
  const isRepeated = change.deployment === undefined || change.deployment === texts?.deployment
  if (isRepeated && change.definition === active?.token && change.document === active.document) return
  if (change.base !== baseOf(current)) throw new ApiError('deployment-changed')
  const keyring = await latestKeyring(tx, cluster.ownerId)
  if (keyring === undefined) throw new ApiError('wrong-statement', 'The account has no keyring yet.')
  const trust = { cluster: cluster.id, owner: keyring, accessVersion: active?.accessVersion }
  const statements = openStatements(change, trust, texts?.bundle ?? null, parts.clock.now())
  const { signed, deployment } = statements
  if (actor !== cluster.ownerId) await requireOwnClient(tx, actor, deployment?.by ?? signed.by)
  requireNextDefinition(parts, cluster, statements, active)
  await requireSpaceFor(parts, tx, cluster, statements, actor)
  await advanceKeyring(parts, tx, keyring, signed.proofs.keyrings)
  if (deployment === undefined) {
    if (before !== undefined && before.state !== 'ended') {
      throw new ApiError('invalid-deployment', 'The cluster is deployed, so its definition needs a signed deployment.')
    }
    const data = { name: cluster.name, version: await activateDefinition(parts, tx, cluster, statements, actor) }
    return await emitResourceEvent(tx, cluster, { at: parts.clock.now(), type: 'cluster-changed', actor, data })
  }
  const latest = await latestRevisionOf(tx, before)
  if (deployment.revision <= latest) {
    throw new ApiError('deployment-changed', `The revision must be higher than ${latest}.`)
  }
  if (deployment.revision > Math.max(latest + 1, MAX_SKIPPED_TO)) {
    throw new ApiError('wrong-statement', 'The revision is too high.')
  }
  const isFinal = deployment.state.isEnding || isPastEndTime(statements.definition, parts.clock.now())
  const clouds = await findParts(parts, tx, cluster, { ...deployment, ...statements.definition }, isFinal)
  if (!isFinal) requireUsableClouds(deployment, clouds, before)
  await storeRevision(parts, tx, cluster, { ...statements, deployment }, { clouds, actor })
}

/**
 * The owner's list keeps a client that a co-administrator has since removed, until she signs the list again.
 *
 * @throws {ApiError} wrong-statement
 */
async function requireOwnClient(read: Repositories, accountId: string, signingKey: string): Promise<void> {
  if (knowsClient(await latestKeyring(read, accountId), signingKey)) return
  throw new ApiError('wrong-statement', 'It was not signed by one of your current clients.')
}

async function readCurrent(read: Repositories, clusterId: string): Promise<Current> {
  return {
    active: await read.clusters.signedDefinition(clusterId),
    deployment: await read.deployments.find(clusterId),
    texts: await read.deployments.texts(clusterId),
  }
}

function isConsistent({ active, deployment, texts }: Current): boolean {
  if (deployment === undefined || texts === undefined) return deployment === texts
  return texts.definition === active?.token && digestText(texts.deployment) === deployment.digest
}

function baseOf({ active, deployment }: Current): string {
  return digestText(JSON.stringify([active?.token, deployment?.digest]))
}

/** The highest revision that is in use. After a restore from backup, an agent can be ahead of the store. */
async function latestRevisionOf(read: Repositories, deployment: StoredDeployment | undefined): Promise<number> {
  if (deployment === undefined) return 0
  const { clusterId, revision } = deployment
  let latest = revision
  for (const { cloudId, reportedRevision, state } of await read.deployedClouds.ofCluster(clusterId)) {
    if (state === 'forgotten' || (reportedRevision ?? 0) < revision) continue
    // Exceeding the stored revision shows the client that it has to sign again, even if it has nothing to change.
    const hasOtherCopy = (await read.refusedUploads.find(cloudId, clusterId)) !== undefined
    latest = Math.max(latest, reportedRevision ?? 0, hasOtherCopy ? revision + 1 : 0)
  }
  return Math.min(latest, revision + MAX_REPORTED_SKIP, Math.max(revision + 1, MAX_SKIPPED_TO))
}

/** @throws {ApiError} wrong-statement, deployment-changed, mesh-off, invalid-cluster */
function requireNextDefinition(
  parts: Parts,
  cluster: StoredCluster,
  { signed, document, definition, deployment }: Statements,
  active: StoredSignedDefinition | undefined,
): void {
  if (!isListedAs(signed, cluster.name)) {
    throw new ApiError('wrong-statement', `The definition was signed for a cluster named ${signed.name}.`)
  }
  if (active !== undefined && signed.token !== active.token && signed.serial <= active.serial) {
    throw new ApiError('deployment-changed', 'The cluster has a newer signed definition.')
  }
  // Deleting machines must always work, and does not need the mesh.
  if (deployment?.state.isEnding === true && document === active?.document) return
  const { peer } = requireMeshes(parts).identity
  if (signed.coordinator !== peer) {
    throw new ApiError('wrong-statement', `The definition names another key than this coordinator’s, ${peer}.`)
  }
  requireValidDefinition(definition, peer)
}

/** A cloud of the next revision. One that is no longer usable stays only because it may have machines. */
type ListedCloud = Part & { readonly isUsable: boolean }

/**
 * Returns the clouds that receive a revision: those that the cluster is already in, and those that its owner can use.
 *
 * @param isFinal - the revision deletes all machines, so no cloud is added
 * @throws {ApiError} invalid-deployment - the bundle is encrypted to another key than the agent's
 */
async function findParts(
  { clock }: Parts,
  tx: Transaction,
  { id: clusterId, ownerId }: StoredCluster,
  { agents, clouds }: Pick<SignedDeployment, 'agents'> & Pick<ClusterDefinition, 'clouds'>,
  isFinal: boolean,
): Promise<readonly ListedCloud[]> {
  const access = decideAccess(await readPerson(tx, { accountId: ownerId, requestedAt: clock.now() }), 'use')
  const usable = isFinal
    ? []
    : await tx.clouds.byPeers(
        access,
        agents.map(({ peer }) => peer),
      )
  const served = await tx.deployedClouds.ofCluster(clusterId)
  const logins = await tx.accounts.loginsOf(usable.map((cloud) => cloud.ownerId))
  return agents.flatMap(({ cloud: name, cloudId, peer, sealing }, index): ListedCloud[] => {
    // Match the owner too: the definition must say so if the cluster runs in someone else's cloud.
    const owner = clouds.find((defined) => defined.name === name)?.cloud?.split('/')[0]
    const isNamed = (id: string) => (owner === undefined ? id === ownerId : logins.get(id) === owner)
    const cloud = usable.find((one) => one.id === cloudId && one.agent.peer === peer && isNamed(one.ownerId))
    if (cloud !== undefined && cloud.agent.sealing !== sealing) {
      const errors = [{ pointer: `/agents/${index}/sealing`, detail: `is not the key of the agent of ${name}` }]
      throw new ApiError('invalid-deployment', undefined, { errors })
    }
    if (cloud !== undefined)
      return [{ clusterId, cloudId, name, peer, isGuest: cloud.ownerId !== ownerId, isUsable: true }]
    const isKept = served.some(
      (part) => part.cloudId === cloudId && part.peer === peer && (isFinal || part.state === 'serving'),
    )
    return isKept ? [{ clusterId, cloudId, name, peer, isGuest: true, isUsable: false }] : []
  })
}

/**
 * Requires that a revision adds machines only in clouds that the owner can use. It may keep those in other clouds, so that
 * a revoked share does not prevent pausing or draining.
 *
 * @throws {ApiError} cloud-not-yours
 */
function requireUsableClouds(
  { state }: SignedDeployment,
  clouds: readonly ListedCloud[],
  before: StoredDeployment | undefined,
): void {
  const running = before?.state === 'running' ? before.desired.machines : []
  const added = state.machines.map((entry): DeployedMachines => {
    const former = running.find(({ service, cloud }) => service === entry.service && cloud === entry.cloud)
    return { ...entry, count: Math.max(0, entry.count - (former?.count ?? 0)) }
  })
  const errors = findForeignClouds(added, new Set(clouds.filter(({ isUsable }) => isUsable).map(({ name }) => name)))
  if (errors.length > 0) throw new ApiError('cloud-not-yours', undefined, { errors })
}
