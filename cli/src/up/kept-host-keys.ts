import { hostKeySeedOf } from '@muster/clusters/deploy/cluster-secrets.ts'
import { type BundleContents, openBundle } from '@muster/clusters/deploy/context-bundle.ts'
import type { DeploymentDraft } from '@muster/clusters/deploy/deploy-cluster.ts'
import { findLogins } from '@muster/clusters/status/logins.ts'
import { hasRemovable, type Inventory } from '@muster/gateway/inventory.ts'
import { readHostKeyFiles } from '@muster/gateway/remote/gateway-backups.ts'
import { encodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { Deployment } from '@muster/protocol/wire/clusters/deployments.ts'
import { openOwnerClient } from '../auth/owner-client.ts'
import { openServer } from '../auth/server.ts'
import type { CliDeps } from '../deps.ts'
import { type CarryOver, type DeviceEpoch, loadCarryOver, saveCarryOver } from '../files/carry-over.ts'
import { entryOf } from '../files/up-state.ts'
import { gatewayDeps } from '../gateway/gateway-deps.ts'
import type { StoredCluster } from './delete-cluster.ts'
import type { DownPlan } from './plan-down.ts'

/*
 * Invitations contain host keys, so `down` keeps those for the next `up`, which uses them once. Every linked device can
 * read the private keys. They are therefore given up if a device has been removed while they were in use, or since.
 */

/** What a new cluster takes over from a deleted one. */
export interface KeptHostKeys {
  readonly bundle: Pick<BundleContents, 'hostKeySeed' | 'replacesHostKeys'>
  /** The `routeOf` in the invitations that have these keys. */
  readonly route?: string
}

function epochOf(client: OwnerClient): DeviceEpoch {
  const { accountId, lastRemoval = 0 } = client.keyring()
  return { account: accountId, epoch: lastRemoval }
}

/** If this computer has not seen the keys come into use, any removal counts. */
function hasRemoval(since: DeviceEpoch | undefined, { account, epoch }: DeviceEpoch): boolean {
  return epoch !== (since?.account === account ? since.epoch : 0)
}

/** Only a coordinator that outlasts the cluster can have a removal while the cluster is down. */
function hasLaterRemoval(since: DeviceEpoch, client: OwnerClient | undefined): boolean {
  return client?.accountId === since.account && hasRemoval(since, epochOf(client))
}

/** Identifies the address and the gateway's key in a cluster's invitations. */
export function routeOf(definition: ClusterDefinition, deployment: Deployment): string {
  const [head] = findLogins(definition, deployment)
  const { address, port } = head?.bastion ?? head ?? {}
  return [address, port, head?.bastion?.hostKey, head?.bastion?.target].join(' ')
}

function cloudsOf({ clouds }: ClusterDefinition): string[] {
  return clouds.map(({ name, cloud = name }) => cloud)
}

/** Saves the host keys of what `down` is about to remove. A failure is only reported. */
export async function keepHostKeys(deps: CliDeps, { coordinator, stored, removed }: DownPlan): Promise<void> {
  if (coordinator.state !== 'ready') return
  try {
    const client = await openOwnerClient(deps, coordinator.api)
    if (!client.isLinked()) return
    const [before, since] = [await loadCarryOver(deps), epochOf(client)]
    for (const { gateway } of removed.map(({ inventory }) => inventory)) {
      if (hasRemoval(before.gateways[gateway]?.since, since)) continue
      const kept = await readHostKeyFiles(gatewayDeps(deps), gateway)
      if (kept !== undefined) await saveCarryOver(deps, 'gateways', gateway, { since, kept })
    }
    for (const cluster of stored) await keepClusterKeys(deps, cluster, before, since)
  } catch (error) {
    if (!(error instanceof CodedError)) throw error
    deps.terminal.warn(printable(`the host keys are not kept. ${error.message}`))
  }
}

async function keepClusterKeys(
  deps: CliDeps,
  { control, deployment }: StoredCluster,
  { clusters }: CarryOver,
  since: DeviceEpoch,
): Promise<void> {
  const { name, owner } = control.cluster
  if (owner !== undefined || deployment?.state !== 'running') return
  const before = entryOf(clusters, name)
  if (before?.isRevoked === true || hasRemoval(before?.since, since))
    return await saveCarryOver(deps, 'clusters', name, { since, isRevoked: true })
  const { client, active, deployment: signed } = await control.verified()
  if (active === undefined || signed?.state.roster === undefined) return
  const seed = hostKeySeedOf(await openBundle(client.party.identity, signed.bundle)).reveal()
  const kept = { seed, clouds: cloudsOf(active.definition), route: routeOf(active.definition, deployment) }
  await saveCarryOver(deps, 'clusters', name, { since, kept })
}

/** Decides which host keys a cluster that is not running gets. */
export async function findKeptHostKeys(
  deps: CliDeps,
  client: OwnerClient | undefined,
  { name, owner, running, definition }: DeploymentDraft,
  hasNewSecrets: boolean,
): Promise<KeptHostKeys | undefined> {
  if (running !== undefined || owner !== undefined) return undefined
  const { since, kept, isRevoked } = entryOf((await loadCarryOver(deps)).clusters, name) ?? {}
  if (hasNewSecrets || isRevoked === true || (since !== undefined && hasLaterRemoval(since, client)))
    return { bundle: { hostKeySeed: encodeBase64url(deps.random.bytes(32)), replacesHostKeys: true } }
  // The agent of a cloud that the cluster has left knows the keys too.
  if (kept === undefined || kept.clouds.some((cloud) => !cloudsOf(definition).includes(cloud))) return undefined
  return { bundle: { hostKeySeed: kept.seed }, route: kept.route }
}

/** Finds the host key of a gateway that `down` has removed. @param server - the coordinator, if another host runs it */
export async function findGatewayHostKey(deps: CliDeps, gateway: string, server: string | undefined) {
  const entry = (await loadCarryOver(deps)).gateways[gateway]
  if (entry?.kept === undefined || server === undefined) return entry?.kept
  const client = await openOwnerClient(deps, await openServer({ ...deps, server }))
  return hasLaterRemoval(entry.since, client) ? undefined : entry.kept
}

/**
 * Notes that host keys have come into use, and forgets the saved copies.
 *
 * @param gateways - what each gateway had before it was set up. One that had nothing has a new host key
 */
export async function recordHostKeys(
  deps: CliDeps,
  client: OwnerClient,
  draft: DeploymentDraft,
  gateways: readonly Inventory[],
): Promise<void> {
  const [before, since] = [await loadCarryOver(deps), epochOf(client)]
  for (const inventory of gateways) {
    const id = inventory.gateway
    const entry = hasRemovable(inventory) ? before.gateways[id] : { since }
    if (entry !== undefined) await saveCarryOver(deps, 'gateways', id, { since: entry.since })
  }
  if (draft.running === undefined && draft.owner === undefined)
    await saveCarryOver(deps, 'clusters', draft.name, { since })
}

/** Gives up the host keys that `down` has kept, because a removed device could read them. */
export async function discardKeptHostKeys(deps: CliDeps): Promise<void> {
  const { clusters, gateways } = await loadCarryOver(deps)
  for (const [name, { since }] of Object.entries(clusters))
    await saveCarryOver(deps, 'clusters', name, { since, isRevoked: true })
  for (const [id, { since }] of Object.entries(gateways)) await saveCarryOver(deps, 'gateways', id, { since })
}

/** Notes that running clusters and gateways have got new host keys since the latest removal, so `down` can keep those. */
export async function recordNewHostKeys(
  deps: CliDeps,
  client: OwnerClient,
  clusters: readonly string[],
  gateways: readonly string[],
): Promise<void> {
  const since = epochOf(client)
  for (const name of clusters) await saveCarryOver(deps, 'clusters', name, { since })
  for (const id of gateways) await saveCarryOver(deps, 'gateways', id, { since })
}
