import { listGatewayRecords } from '@muster/gateway/access/gateway-records.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { allItems } from '@muster/protocol/api/paging.ts'
import { probeCoordinator } from '../auth/probe-coordinator.ts'
import { openServer } from '../auth/server.ts'
import type { CliDeps } from '../deps.ts'
import { entryOf, loadUpState } from '../files/up-state.ts'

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
  const { api } = coordinator
  const { clouds } = await loadUpState(deps)
  const isTakenDown = (name: string) => entryOf(clouds, name)?.phase === 'removed'
  if (cloud !== undefined) return isTakenDown(cloud) ? undefined : api
  if (!Object.keys(clouds).some(isTakenDown)) return api
  const listed = await allItems((page) => api.clouds.list(page), { signal: deps.signal })
  return listed.every(({ name, owner }) => owner === undefined && isTakenDown(name)) ? undefined : api
}
