import { CloudOrderError } from '@muster/clusters/operations/cloud-machines.ts'
import { type ListedVolume, listVolumes } from '@muster/clusters/operations/volumes.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { allItems } from '@muster/protocol/api/paging.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { probeCoordinator } from '../auth/probe-coordinator.ts'
import { openServer } from '../auth/server.ts'
import { CliError } from '../cli-error.ts'
import type { DataFlags } from '../clusters/confirm-data-loss.ts'
import type { CliDeps } from '../deps.ts'
import { listGatewayRecords } from '../gateway/gateway-records.ts'
import { entryOf, loadUpState } from '../gateway/up-state.ts'
import { findCloud } from './cloud.ts'

/** Fetches the volumes that the agents last reported, of all clouds or of one. @throws {CliError} not-found */
export async function fetchVolumes(
  deps: CliDeps,
  api: ApiClient,
  cloud: string | undefined,
): Promise<readonly ListedVolume[]> {
  const call = { signal: deps.signal }
  const { account } = await api.accounts.session(call)
  const clouds =
    cloud === undefined ? await allItems((page) => api.clouds.list(page), call) : [await findCloud(deps, api, cloud)]
  return listVolumes(clouds, account.id)
}

/** The flags that decide where volumes are looked up. */
export interface VolumeSourceFlags {
  readonly cloud?: string
  readonly credentials?: string
  readonly gateway?: string
}

/**
 * Returns the coordinator that knows the volumes, or undefined if the cloud itself has to be asked: there is no
 * coordinator, its gateway is lost, or the cloud is no longer connected to it.
 */
export async function findVolumeSource(
  deps: CliDeps,
  { cloud, credentials, gateway }: VolumeSourceFlags,
): Promise<ApiClient | undefined> {
  if (credentials !== undefined || gateway !== undefined) return undefined
  const coordinator = await probeCoordinator(deps)
  if (coordinator.state === 'none') return undefined
  if (coordinator.state === 'failed') {
    const isGateway = (await listGatewayRecords(deps)).some(({ server }) => server === coordinator.server)
    return isGateway ? undefined : await openServer(deps)
  }
  const isTakenDown = cloud !== undefined && entryOf((await loadUpState(deps)).clouds, cloud)?.isUp === false
  return isTakenDown ? undefined : coordinator.api
}

/** Gets the user's consent to deleting a volume. @throws {CloudOrderError} data-loss - no prompt is possible; {CliError} declined */
export async function confirmVolumeLoss(
  { terminal, signal }: CliDeps,
  volume: Pick<ListedVolume, 'reference' | 'sizeGiB' | 'cloud'>,
  { deleteData, yes }: DataFlags,
): Promise<void> {
  if (deleteData === true) return
  const loss = printable(
    `This permanently destroys all files on ${volume.reference} (${volume.sizeGiB} GiB in ${volume.cloud})`,
  )
  if (yes === true || !terminal.isInteractive) {
    throw new CloudOrderError('data-loss', loss, {
      hint: 'Nothing was changed. Copy the files that you still need, then add --delete-data.',
    })
  }
  if (!(await terminal.confirm(`${loss}. Delete it?`, signal))) throw new CliError('declined', 'Nothing was changed')
}
