import { ApiError } from '@muster/protocol/api/api-error.ts'
import type { CallOptions } from '@muster/protocol/api/requester.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import { keysFingerprint } from '@muster/protocol/orders/keys-fingerprint.ts'
import { type Administrator, MAX_ADMINISTRATORS } from '@muster/protocol/wire/clusters/signed-clusters.ts'
import { DeployError } from '../planning/deploy-error.ts'
import { openBundle } from './context-bundle.ts'
import { type ClusterReference, readCluster, type VerifiedCluster } from './read-cluster.ts'
import { updateCluster } from './revise-deployment.ts'
import type { SignOptions } from './sign-cluster.ts'

/*
 * A co-administrator changes a cluster with keys of their own. The owner signs the list of those keys, which travels with
 * the definition, so that agents and members enforce it themselves.
 */

/** A co-administrator on a cluster's signed list. */
export interface AdministratorSummary {
  readonly login: string
  /** See `keysFingerprint`. */
  readonly fingerprint: string
  /** True if the user has linked or removed a client since the owner signed the keys. */
  readonly isOutdated: boolean
}

/** Lists the co-administrators of one of the account's clusters. @throws as `readCluster` */
export async function listAdministrators(
  client: OwnerClient,
  cluster: ClusterReference,
  options: CallOptions,
): Promise<readonly AdministratorSummary[]> {
  const listed = administratorsOf(await readCluster(client, cluster, options))
  const describe = async ({ login, clients }: Administrator) => {
    const found = await client.api.clusters
      .userKeys(cluster.id, { with: login, signal: options.signal })
      .catch((error: unknown) => {
        if (error instanceof ApiError && error.code === 'unknown-person') return undefined
        throw error
      })
    const fingerprint = keysFingerprint(clients)
    return { login, fingerprint, isOutdated: keysFingerprint(found?.clients ?? []) !== fingerprint }
  }
  return await Promise.all(listed.map(describe))
}

/**
 * Fetches the keys of a user who is to become a co-administrator. They come from the coordinator, so the owner has to
 * compare their fingerprint with the user's.
 *
 * @throws {DeployError} not-administrator, no-keys; {ApiError} unknown-person
 */
export async function findAdministrator(
  client: OwnerClient,
  cluster: ClusterReference,
  login: string,
  options: CallOptions,
): Promise<Administrator> {
  requireOwner(cluster)
  if (/[/:]/.test(login)) {
    throw new DeployError('no-keys', 'A group cannot be a co-administrator', { hint: 'Name each of its members.' })
  }
  const { id: accountId, clients = [] } = await client.api.clusters.userKeys(cluster.id, {
    with: login,
    signal: options.signal,
  })
  if (accountId !== undefined && clients.length > 0) return { accountId, login, clients }
  throw new DeployError('no-keys', `${login} has no keys yet`, {
    hint: `Ask ${login} to run "muster device list", or to open Settings in a browser.`,
  })
}

/**
 * Adds a co-administrator, or replaces their keys, and encrypts the cluster's secrets to them.
 *
 * @throws {DeployError} not-deployed, too-many-administrators, secrets-sealed; as `updateCluster`
 */
export async function addAdministrator(
  client: OwnerClient,
  cluster: ClusterReference,
  added: Administrator,
  options: SignOptions,
): Promise<void> {
  requireOwner(cluster)
  const change = async (current: VerifiedCluster) => {
    if (current.active === undefined) {
      throw new DeployError('not-deployed', `${cluster.name} has not been deployed yet`, {
        hint: 'Deploy it first: a co-administrator can use only the clouds that you have deployed it to.',
      })
    }
    const others = administratorsOf(current).filter(({ accountId }) => accountId !== added.accountId)
    if (others.length >= MAX_ADMINISTRATORS) {
      throw new DeployError(
        'too-many-administrators',
        `A cluster can have at most ${MAX_ADMINISTRATORS} co-administrators`,
      )
    }
    const { deployment } = current
    // Without the secrets they could not deploy, so fail if this client cannot pass them on.
    if (deployment?.state.isEnding === false) await openBundle(client.party.identity, deployment.bundle)
    return { administrators: [...others, added] }
  }
  await updateCluster(client, cluster, change, options)
}

/** Removes a co-administrator. @returns false if the user was not one @throws as `updateCluster` */
export async function removeAdministrator(
  client: OwnerClient,
  cluster: ClusterReference,
  login: string,
  options: SignOptions,
): Promise<boolean> {
  requireOwner(cluster)
  const isListed = (current: VerifiedCluster) => administratorsOf(current).some((one) => one.login === login)
  // Checked first, because only a linked client can go on.
  if (!isListed(await readCluster(client, cluster, options))) return false
  const change = (current: VerifiedCluster) =>
    isListed(current) ? { administrators: administratorsOf(current).filter((one) => one.login !== login) } : undefined
  await updateCluster(client, cluster, change, options)
  return true
}

function administratorsOf({ active }: VerifiedCluster): readonly Administrator[] {
  return active?.signed.authority.access?.administrators ?? []
}

function requireOwner({ owner, name }: ClusterReference): void {
  if (owner === undefined) return
  throw new DeployError('not-administrator', `Only ${owner} can change the co-administrators of ${name}`)
}
