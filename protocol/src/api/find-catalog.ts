import type { Cloud, StoredCatalog } from '../wire/clusters/cloud-agents.ts'
import { ApiError } from './api-error.ts'
import type { ApiClient } from './client.ts'

/** Fetches a cloud's catalog. Returns undefined if its agent has not reported one yet. */
export async function findCatalog(
  api: ApiClient,
  { id }: Cloud,
  signal: AbortSignal,
): Promise<StoredCatalog | undefined> {
  try {
    return await api.clouds.catalog(id, { signal })
  } catch (error) {
    if (error instanceof ApiError && error.code === 'no-catalog') return undefined
    throw error
  }
}
