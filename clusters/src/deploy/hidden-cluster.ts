import { ApiError } from '@muster/protocol/api/api-error.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import { DeployError } from '../planning/deploy-error.ts'
import { restoredNameOf } from '../revisions/restored-name.ts'
import { findPinnedCluster, type ReadOptions } from './read-cluster.ts'

/**
 * Checks that a name still refers to the cluster that this client last verified under it. Otherwise a coordinator could
 * hide a cluster, and its owner would deploy a second one without knowing.
 *
 * @param listedId - the cluster that the coordinator returns for this name, if any
 * @returns a warning if the other cluster may still be running. A missing one is not an error, because another client may
 * have deleted it.
 * @throws {DeployError} unverified - the coordinator lists it under a name that was not signed, and `force` is not set
 */
export async function checkForHiddenCluster(
  client: OwnerClient,
  name: string,
  listedId: string | undefined,
  { force = false, signal }: ReadOptions,
): Promise<string | undefined> {
  const pinned = await findPinnedCluster(client, name)
  if (pinned === undefined || pinned.id === listedId) return undefined
  const { id, isRunning } = pinned
  const found = await client.api.clusters.get(id, { signal }).catch((error: unknown) => {
    if (error instanceof ApiError && error.code === 'not-found') return undefined
    throw error
  })
  const listedAs = found?.value.name
  if (listedAs !== undefined && listedAs !== restoredNameOf({ cluster: id, name }) && !force) {
    const detail =
      listedAs === name ? `hides ${id} from the list` : `lists ${id}, which was signed as ${name}, as ${listedAs}`
    throw new DeployError('unverified', `The coordinator's copy of ${name} does not verify. It ${detail}`, {
      hint: `Its machines are not affected. Tell the coordinator's operator. To deploy a second cluster next to it, run "muster up FILE --force".`,
    })
  }
  if (!isRunning) return undefined
  const now = listedAs === undefined ? 'no longer lists it' : `now lists it as ${listedAs}`
  const effect = listedId === undefined ? 'creates a new cluster' : `changes another cluster (${listedId})`
  return `${name} (${id}) was running when this device last saw it, but the coordinator ${now}. This deployment ${effect}. Unless the old one was deleted, its machines keep running.`
}
