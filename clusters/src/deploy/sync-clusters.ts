import { allItems } from '@muster/protocol/api/paging.ts'
import type { CallOptions } from '@muster/protocol/api/requester.ts'
import { encodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { isSameJson } from '@muster/protocol/encoding/json.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import { fetchKeyrings, knowsClient } from '@muster/protocol/orders/keyring.ts'
import { decodeLink, type NewcomerLink } from '@muster/protocol/orders/link.ts'
import { authorityUnder, chainHeadOf, decodeToken } from '@muster/protocol/orders/signed-definition.ts'
import { claimedSigner, readCheckedStatement } from '@muster/protocol/orders/statement.ts'
import { type Client, Keyring } from '@muster/protocol/wire/accounts/keyring.ts'
import { digestRecipients, recipientsOf } from '../revisions/sign-revision.ts'
import { type ReviewedList, reviewLists, type SyncResult, takeOverLists } from './access-lists.ts'
import { openBundle } from './context-bundle.ts'
import { findDeployment } from './deploy-cluster.ts'
import { type ClusterReference, readCluster, type VerifiedCluster } from './read-cluster.ts'
import { retryOnConflict } from './revise-deployment.ts'
import { type SignOptions, signCluster } from './sign-cluster.ts'

/*
 * A cluster's signed definition carries its owner's keyring, and its bundle is encrypted to her clients. So when she links
 * or removes a client, each of her clusters is signed again, with no other change.
 */

/**
 * Brings all of the account's clusters up to date with its keyring. A cluster that fails does not stop the others.
 *
 * @throws {OrderError} unknown-client - this client is not linked; {ApiError} the clusters cannot be listed
 */
export function syncClusters(client: OwnerClient, options: SignOptions): Promise<readonly SyncResult[]> {
  return forEachCluster(client, options, (cluster) => syncCluster(client, cluster, options))
}

/** Links a client, and encrypts the secrets of all clusters to it. @throws as `OwnerClient.admit` and `syncClusters` */
export async function admitClient(
  client: OwnerClient,
  newcomer: NewcomerLink,
  options: SignOptions,
): Promise<readonly SyncResult[]> {
  await client.admit(newcomer, options.signal)
  return await syncClusters(client, options)
}

/** Links `client` with another client that runs in this process, such as a recovery key. @throws as `admitClient` */
export async function linkWith(trusted: OwnerClient, client: OwnerClient, options: SignOptions) {
  const results = await admitClient(trusted, decodeLink(client.link()), options)
  await client.synchronize(options.signal)
  return results
}

/** What a client may leave behind when it is removed. If it was stolen, the thief could have arranged any of it. */
export interface RemovalReview {
  /** Names of the clusters whose latest change it has signed. */
  readonly lastChanged: readonly string[]
  /** The other clients that it linked, directly or through each other. */
  readonly linkedClients: readonly Client[]
  /** All co-administrators. Every client signs their list anew, so it does not show who added them. */
  readonly administrators: readonly { readonly cluster: string; readonly login: string }[]
  /** The access lists of clouds and machines that it has signed. */
  readonly accessLists: readonly ReviewedList[]
  /** Names of the machines whose keys it has signed. */
  readonly pairedMachines: readonly string[]
}

/** Finds what outlives the removal of a client, for the owner to review first. */
export async function reviewRemoval(
  client: OwnerClient,
  signingKey: string,
  options: CallOptions,
): Promise<RemovalReview> {
  const lastChanged: string[] = []
  const administrators: { cluster: string; login: string }[] = []
  await forEachCluster(client, options, async (cluster) => {
    const current = await readCluster(client, cluster, options)
    if (signersOf(current).includes(signingKey)) lastChanged.push(cluster.name)
    const listed = current.active?.signed.authority.access?.administrators ?? []
    administrators.push(...listed.map(({ login }) => ({ cluster: cluster.name, login })))
    return false
  })
  const suspects = new Set([signingKey])
  const self = client.party.keys.signing
  let before: Keyring | undefined
  for (const text of (await fetchKeyrings(client.api, { after: 0 }, options)).statements) {
    const statement = decodeToken(text)
    const keyring = readCheckedStatement('keyring', Keyring, statement)
    const added = keyring.clients.filter(({ signing }) => signing !== self && !knowsClient(before, signing))
    if (suspects.has(claimedSigner(statement))) for (const { signing } of added) suspects.add(signing)
    before = keyring
  }
  const linkedClients = client
    .keyring()
    .clients.filter(({ signing }) => signing !== signingKey && suspects.has(signing))
  const pairedMachines = (await allItems((page) => client.api.machines.list(page), options))
    .filter(({ keys }) => keys && claimedSigner(decodeToken(keys)) === signingKey)
    .map(({ name }) => name)
  const accessLists = await reviewLists(client, signingKey, options)
  return { lastChanged, linkedClients, administrators, accessLists, pairedMachines }
}

/** Names those who keep their access after a removal and may not be the owner's choice. Undefined if there are none. */
export function formatRemainingAccess({ linkedClients, administrators }: RemovalReview): string | undefined {
  const others = [
    ...linkedClients.map(({ name }) => `the device "${name}", which it linked`),
    ...administrators.map(({ cluster, login }) => `${login}, a co-administrator of ${cluster}`),
  ]
  if (others.length === 0) return undefined
  return `These keep their access, and would receive new secrets: ${others.join('; ')}. Remove any that you do not recognize.`
}

/** Names the machines whose keys stay trusted on the word of the removed client. Undefined if there are none. */
export function formatPairedMachines({ pairedMachines }: RemovalReview): string | undefined {
  if (pairedMachines.length === 0) return undefined
  return `It signed the keys of these machines, which stay trusted: ${pairedMachines.join(', ')}. If you do not recognize one, remove it.`
}

/**
 * Removes a client. Signs the clusters again so that they keep growing without it, and its access lists so that guests
 * keep their machines.
 *
 * @param approvedLists - the lists from `reviewRemoval` that the owner has seen and wants to keep
 * @throws as `OwnerClient.remove` and `syncClusters`
 */
export async function removeClient(
  client: OwnerClient,
  signingKey: string,
  approvedLists: readonly ReviewedList[],
  options: SignOptions,
): Promise<{ readonly clusters: readonly SyncResult[]; readonly accessLists: readonly SyncResult[] }> {
  const { signal } = options
  const machines = await allItems((page) => client.api.machines.list(page), { signal })
  // Take over its signatures while they are still valid. If this process dies after the removal, every other client can
  // then still verify the clusters and finish the job.
  await forEachCluster(client, options, (cluster) => syncCluster(client, cluster, options, signingKey))
  const accessLists = await takeOverLists(client, signingKey, approvedLists, options)
  await client.remove(signingKey, machines, signal)
  return { clusters: await syncClusters(client, options), accessLists }
}

/** Replaces the `{{cluster.secret.NAME}}` values of all running clusters. Their machines apply their contexts again. */
export function rotateSecrets(client: OwnerClient, options: SignOptions): Promise<readonly SyncResult[]> {
  return forEachCluster(client, options, (cluster) =>
    retryOnConflict(async () => {
      const current = await readLive(client, cluster, options)
      if (current.deployment?.state.isEnding !== false) return false
      const { contexts, secrets = {} } = await openBundle(client.party.identity, current.deployment.bundle)
      await signCluster(
        client,
        current,
        { contents: { contexts, secrets, seed: encodeBase64url(client.random.bytes(32)) } },
        options,
      )
      return true
    }),
  )
}

async function forEachCluster(
  client: OwnerClient,
  { signal }: CallOptions,
  update: (cluster: ClusterReference) => Promise<boolean>,
): Promise<readonly SyncResult[]> {
  client.requireAdmitted()
  const results: SyncResult[] = []
  for (const { id, name, owner } of await allItems((page) => client.api.clusters.list(page), { signal })) {
    if (owner !== undefined) continue
    try {
      results.push({ name, isUpdated: await update({ id, name }), error: undefined })
    } catch (error) {
      signal?.throwIfAborted()
      if (!(error instanceof CodedError)) throw error
      results.push({ name, isUpdated: false, error })
    }
  }
  return results
}

/**
 * @param leaving - the key of a client that is about to be removed
 * @throws {DeployError} secrets-sealed - the bundle is outdated, and only another client can decrypt it
 */
function syncCluster(client: OwnerClient, cluster: ClusterReference, options: SignOptions, leaving = '') {
  return retryOnConflict(async () => {
    const current = await readLive(client, cluster, options)
    const { active, deployment } = current
    if (active === undefined) return false
    const keyring = client.keyring()
    const isOutdated =
      !isSameJson(keysOf(chainHeadOf(active.signed)), keysOf(keyring)) || signersOf(current).includes(leaving)
    const recipients = recipientsOf(authorityUnder(active.signed, keyring), deployment?.signed.agents ?? [])
    const isMisaddressed =
      deployment?.state.isEnding === false && deployment.signed.sealedTo !== digestRecipients(recipients)
    const problem = isMisaddressed
      ? await openBundle(client.party.identity, deployment.bundle).then(
          () => undefined,
          (error: unknown) => error,
        )
      : undefined
    const isDue = isOutdated || (isMisaddressed && problem === undefined)
    if (isDue) await signCluster(client, current, {}, options)
    if (problem !== undefined) throw problem
    return isDue
  })
}

/** Leaves out a deployment that has ended, because signing it again would start a new one. */
async function readLive(
  client: OwnerClient,
  cluster: ClusterReference,
  options: CallOptions,
): Promise<VerifiedCluster> {
  const call = { signal: options.signal }
  const current = await readCluster(client, cluster, call)
  const hasEnded = current.deployment && (await findDeployment(client.api, cluster.id, call))?.state === 'ended'
  return hasEnded === true ? { ...current, deployment: undefined } : current
}

function signersOf({ active, deployment }: VerifiedCluster): readonly string[] {
  const access = active?.signed.proofs.access
  return [active?.signed.by, deployment?.signed.by, access && claimedSigner(decodeToken(access))].flatMap(
    (key) => key ?? [],
  )
}

function keysOf({ clients }: Keyring): readonly string[] {
  return clients.map(({ signing }) => signing).toSorted()
}
