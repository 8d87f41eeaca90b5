import { CloudOrderError } from '@muster/clusters/operations/cloud-machines.ts'
import { type ListedVolume, listVolumes } from '@muster/clusters/operations/volumes.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { allItems } from '@muster/protocol/api/paging.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { DataFlags } from '../clusters/confirm-data-loss.ts'
import type { CliDeps } from '../deps.ts'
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

/** Gets the user's consent to deleting a volume. @throws {CloudOrderError} data-loss - no prompt is possible; {CliError} declined */
export async function confirmVolumeLoss(
  { terminal, signal }: CliDeps,
  volume: Pick<ListedVolume, 'reference' | 'sizeGiB' | 'cloud'> & { readonly origin: string },
  { deleteData, yes }: DataFlags,
): Promise<void> {
  if (deleteData === true) return
  const loss = printable(
    `This permanently destroys all files on ${volume.reference} (${volume.sizeGiB} GiB in ${volume.cloud}, ${volume.origin})`,
  )
  if (yes === true || !terminal.isInteractive) {
    throw new CloudOrderError('data-loss', loss, {
      hint: 'Nothing was changed. Copy the files that you still need, then add --delete-data.',
    })
  }
  if (!(await terminal.confirm(`${loss}. Delete it?`, signal))) throw new CliError('declined', 'Nothing was changed')
}
