import { readContextName } from '@muster/contexts/context/find-context.ts'
import { ApiError } from '@muster/protocol/api/api-error.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { CallOptions } from '@muster/protocol/api/requester.ts'
import { findCluster } from './find-cluster.ts'

/**
 * Notes from where a cluster comes, as its file says it. Nothing is noted when the original is no longer there, or when a later version
 * of it is known already. That the coordinator refuses it, or is away, ends nothing: the cluster itself was made before.
 *
 * @param origin - `OWNER/NAME@VERSION`; undefined for a file that is no copy
 */
export async function noteFileOrigin(
  api: ApiClient,
  clusterId: string,
  origin: string | undefined,
  options: CallOptions,
): Promise<void> {
  try {
    await note(api, clusterId, origin, options)
  } catch (error) {
    if (!(error instanceof ApiError)) throw error
  }
}

async function note(
  api: ApiClient,
  clusterId: string,
  origin: string | undefined,
  options: CallOptions,
): Promise<void> {
  // The names of clusters are written like those of contexts.
  const wanted = origin === undefined ? undefined : readContextName(origin)
  if (wanted?.version === undefined) return
  const original = await findCluster(api, wanted, options)
  if (original === undefined || original.id === clusterId) return
  const known = await api.clusters.origin(clusterId, options)
  if (known?.id === original.id && known.version >= wanted.version) return
  await api.clusters.noteOrigin(clusterId, { id: original.id, version: wanted.version }, options)
}
