import { allItems } from '@muster/protocol/api/paging.ts'
import type { CallOptions } from '@muster/protocol/api/requester.ts'
import { isSameJson } from '@muster/protocol/encoding/json.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import { decodeLink, type NewcomerLink } from '@muster/protocol/orders/link.ts'
import { authorityUnder, chainHeadOf, decodeToken } from '@muster/protocol/orders/signed-definition.ts'
import { claimedSigner } from '@muster/protocol/orders/statement.ts'
import type { Keyring } from '@muster/protocol/wire/accounts/keyring.ts'
import { openBundle } from '../deploy/context-bundle.ts'
import { findDeployment } from '../deploy/deploy-cluster.ts'
import { type ClusterReference, readCluster, type VerifiedCluster } from '../deploy/read-cluster.ts'
import { retryOnConflict } from '../deploy/revise-deployment.ts'
import { type SignOptions, signCluster } from '../deploy/sign-cluster.ts'
import { digestRecipients, recipientsOf } from '../revisions/sign-revision.ts'

/*
 * A cluster's signed definition carries its owner's keyring, and its bundle is encrypted to her clients. So when she links
 * or removes a client, each of her clusters is signed again.
 */

/** What happened to one cluster or access list. */
export interface SyncResult {
  readonly name: string
  readonly isUpdated: boolean
  /** Why it is not up to date; undefined if it is. */
  readonly error: CodedError<string> | undefined
}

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

/**
 * Unlinks the key of a linking file that this client has used. Nothing was stolen, so no secret is replaced.
 *
 * @throws as `OwnerClient.amend` and `syncClusters`
 */
export async function retireLinkingFile(client: OwnerClient, signingKey: string, options: SignOptions) {
  // The file has signed the clusters when it linked this client.
  await forEachCluster(client, options, (cluster) => syncCluster(client, cluster, options, signingKey))
  await client.amend((keyring) => {
    const clients = keyring.clients.filter(({ signing, kind }) => signing !== signingKey || kind !== 'file')
    return clients.length < keyring.clients.length ? { ...keyring, clients } : keyring
  }, options.signal)
  return await syncClusters(client, options)
}

/** Runs `update` for each of the account's own clusters, again after a concurrent change. It returns whether it has signed. */
export async function forEachCluster(
  client: OwnerClient,
  { signal }: CallOptions,
  update: (cluster: ClusterReference) => Promise<boolean>,
): Promise<readonly SyncResult[]> {
  client.requireAdmitted()
  const results: SyncResult[] = []
  for (const { id, name, owner } of await allItems((page) => client.api.clusters.list(page), { signal })) {
    if (owner !== undefined) continue
    try {
      results.push({ name, isUpdated: await retryOnConflict(() => update({ id, name })), error: undefined })
    } catch (error) {
      signal?.throwIfAborted()
      if (!(error instanceof CodedError)) throw error
      results.push({ name, isUpdated: false, error })
    }
  }
  return results
}

/**
 * @param leaving - the key of a client that is about to be unlinked
 * @throws {DeployError} secrets-sealed - the bundle is outdated, and only another client can decrypt it
 */
export async function syncCluster(client: OwnerClient, cluster: ClusterReference, options: SignOptions, leaving = '') {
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
}

/** Reads a cluster without a deployment that has ended, because signing that again would start a new one. */
export async function readLive(
  client: OwnerClient,
  cluster: ClusterReference,
  options: CallOptions,
): Promise<VerifiedCluster> {
  const call = { signal: options.signal }
  const current = await readCluster(client, cluster, call)
  const hasEnded = current.deployment && (await findDeployment(client.api, cluster.id, call))?.state === 'ended'
  return hasEnded === true ? { ...current, deployment: undefined } : current
}

/** The keys that have signed a cluster's definition, its deployment and its list of co-administrators. */
export function signersOf({ active, deployment }: VerifiedCluster): readonly string[] {
  const access = active?.signed.proofs.access
  return [active?.signed.by, deployment?.signed.by, access && claimedSigner(decodeToken(access))].flatMap(
    (key) => key ?? [],
  )
}

function keysOf({ clients }: Keyring): readonly string[] {
  return clients.map(({ signing }) => signing).toSorted()
}
