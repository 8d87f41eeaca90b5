import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import { verifyDefinition } from '@muster/protocol/orders/signed-definition.ts'
import type { Secret } from '@muster/protocol/secret.ts'
import type { Keyring } from '@muster/protocol/wire/accounts/keyring.ts'
import { type BundleContents, openBundle } from '../deploy/context-bundle.ts'
import { type SignOptions, signCluster } from '../deploy/sign-cluster.ts'
import { DeployError } from '../planning/deploy-error.ts'
import { forEachCluster, readLive, type SyncResult } from './sync-clusters.ts'

/** What root on an account's gateways can tell a new device about the time before a reset of the keyring. */
export interface GatewayTrust {
  /** The last keyring of the lost devices, verified from what an agent had pinned. */
  readonly keyring: Keyring
  /** The agents' age secret keys, to which the clusters' contexts and secrets are encrypted too. */
  readonly sealingKeys: readonly Secret[]
}

/**
 * Signs the clusters of the lost devices as they are, so that their users, contexts and secrets survive a reset of the
 * keyring. A cluster that this client has signed already is left alone.
 *
 * @throws as `forEachCluster`
 */
export function adoptClusters(
  client: OwnerClient,
  { keyring, sealingKeys }: GatewayTrust,
  options: SignOptions,
): Promise<readonly SyncResult[]> {
  // A client that is not in its keyring reads a cluster without verifying its signer, which is done here instead.
  const reader = { ...client, keyring: () => keyring }
  return forEachCluster(client, options, async (cluster) => {
    const current = await readLive(reader, cluster, options)
    const { active, deployment } = current
    if (active === undefined || active.signed.by === client.party.keys.signing) return false
    verifyDefinition(active.signed.token, { cluster: cluster.id, owner: keyring })
    const contents =
      deployment?.state.isEnding === false ? await openWithAny(sealingKeys, deployment.bundle) : undefined
    await signCluster(client, current, { contents }, options)
    return true
  })
}

async function openWithAny(keys: readonly Secret[], bundle: string): Promise<BundleContents> {
  for (const key of keys) {
    try {
      return await openBundle(key, bundle)
    } catch (error) {
      if (!(error instanceof DeployError)) throw error
    }
  }
  throw new DeployError('secrets-sealed', 'None of your gateways has its contexts and secrets')
}
