import { readContextName } from '@muster/contexts/context/find-context.ts'
import { ApiError } from '@muster/protocol/api/api-error.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { CallOptions } from '@muster/protocol/api/requester.ts'
import { findCluster } from './find-cluster.ts'

/**
 * Records which cluster this one was copied from, as given by its file. Does nothing if the original no longer exists
 * or a later version is already recorded. API errors are ignored, because the cluster itself has already been created.
 *
 * @param origin - `OWNER/NAME@VERSION`; undefined if the file is not a copy
 */
export async function recordFileOrigin(
  api: ApiClient,
  clusterId: string,
  origin: string | undefined,
  options: CallOptions,
): Promise<void> {
  try {
    await recordOrigin(api, clusterId, origin, options)
  } catch (error) {
    if (!(error instanceof ApiError)) throw error
  }
}

async function recordOrigin(
  api: ApiClient,
  clusterId: string,
  origin: string | undefined,
  options: CallOptions,
): Promise<void> {
  // Cluster references have the same syntax as context references.
  const reference = origin === undefined ? undefined : readContextName(origin)
  if (reference?.version === undefined) return
  const original = await findCluster(api, reference, options)
  if (original === undefined || original.id === clusterId) return
  const recorded = await api.clusters.origin(clusterId, options)
  if (recorded?.id === original.id && recorded.version >= reference.version) return
  await api.clusters.noteOrigin(clusterId, { id: original.id, version: reference.version }, options)
}
