import { ApiError } from '@muster/protocol/api/api-error.ts'
import { allItems } from '@muster/protocol/api/paging.ts'
import type { StoredCatalog } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import { queryOptions } from '@tanstack/react-query'
import { api } from './api.ts'

/** All of the account's clouds, sorted by name. */
export const cloudsQuery = queryOptions({
  queryKey: ['clouds', 'list'],
  queryFn: async ({ signal }) => {
    const items = await allItems((page) => api.clouds.list(page), { signal })
    return items.toSorted((a, b) => a.name.localeCompare(b.name))
  },
  refetchInterval: 30_000,
})

/** One cloud, with its agent's latest report. */
export function cloudQuery(id: string) {
  return queryOptions({
    queryKey: ['clouds', 'one', id],
    queryFn: ({ signal }) => api.clouds.get(id, { signal }),
    refetchInterval: 30_000,
  })
}

/** A cloud's catalog of flavors and images, or null until its agent has reported it. */
export function catalogQuery(id: string) {
  return queryOptions({
    queryKey: ['clouds', 'catalog', id],
    queryFn: async ({ signal }): Promise<StoredCatalog | null> => {
      try {
        return await api.clouds.catalog(id, { signal })
      } catch (error) {
        if (error instanceof ApiError && error.code === 'no-catalog') return null
        throw error
      }
    },
  })
}
