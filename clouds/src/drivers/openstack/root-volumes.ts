import { Type } from 'typebox'
import { CloudError } from '../../cloud/cloud-error.ts'
import { gatewayOfTag } from '../../cloud/gateway-names.ts'
import type { InfrastructureResource } from '../../cloud/infrastructure.ts'
import { decodeResponse } from '../../http/decode-response.ts'
import { pathOf, VOLUME_NOT_FOUND } from './cinder-volumes.ts'
import type { OpenstackClient } from './openstack-client.ts'
import type { NovaInstance } from './servers.ts'

/** The kind of infrastructure resource for a root volume that has outlived its server. */
export const ROOT_VOLUME_KIND = 'root volume'

const Row = Type.Object({
  id: Type.String({ minLength: 1 }),
  status: Type.String(),
  metadata: Type.Optional(Type.Record(Type.String(), Type.String())),
  attachments: Type.Array(Type.Unknown()),
})
const RowResponse = Type.Object({ volume: Row })

/** The key contains the volume's ID, because restoring a backup copies the metadata to a volume that is not ours. */
function metadataKey(volume: string): string {
  return `muster-root-${volume}`
}

/**
 * Tags the volumes that Nova is about to delete with a server. Nova creates them without tags, and only logs a failure to
 * delete them (`_cleanup_volumes` in nova/compute/manager.py), so they could not be found afterward.
 */
export async function tagRootVolumes(
  client: OpenstackClient,
  { rootVolumes, tags }: NovaInstance,
  signal: AbortSignal,
): Promise<void> {
  if (tags === undefined) return
  for (const id of rootVolumes) {
    const body = { metadata: { [metadataKey(id)]: tags.agent } }
    await client.call({ service: 'volume', method: 'POST', path: `${pathOf(id)}/metadata`, body }, signal)
  }
}

/** Lists the root volumes that remain of the deleted servers of any gateway. */
export async function listRootVolumes(
  client: OpenstackClient,
  signal: AbortSignal,
): Promise<readonly InfrastructureResource[]> {
  if ((await client.session(signal)).services.volume === undefined) return []
  const rows = await client.list({ service: 'volume', path: '/volumes/detail', key: 'volumes' }, signal)
  return rows.flatMap((row) => {
    const { id, metadata = {}, attachments } = decodeResponse(Row, row, 'volume')
    const gateway = gatewayOfTag(metadata[metadataKey(id)] ?? '')?.gateway
    return gateway === undefined || attachments.length > 0 ? [] : [{ kind: ROOT_VOLUME_KIND, id, name: id, gateway }]
  })
}

/** Deletes a root volume, but none of its snapshots. @throws {CloudError} conflict - it is not gone yet; invalid */
export async function deleteRootVolume(client: OpenstackClient, id: string, signal: AbortSignal): Promise<void> {
  const request = { service: 'volume', path: pathOf(id), notFound: VOLUME_NOT_FOUND } as const
  const response = await client.call(request, signal)
  if (response === undefined) return
  const snapshots = {
    service: 'volume',
    path: `/snapshots?volume_id=${encodeURIComponent(id)}`,
    key: 'snapshots',
  } as const
  if ((await client.list(snapshots, signal)).length > 0) {
    throw new CloudError('invalid', `The root volume ${id} cannot be deleted, because it has snapshots`, {
      hint: `Delete them, and try again. Or keep the volume: openstack volume unset --property ${metadataKey(id)} ${id}`,
    })
  }
  if (decodeResponse(RowResponse, response, 'volume').volume.status !== 'deleting')
    await client.call({ ...request, method: 'DELETE' }, signal)
  throw new CloudError('conflict', `The root volume ${id} is still being deleted`)
}
