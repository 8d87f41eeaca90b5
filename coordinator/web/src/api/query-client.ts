import { ApiError } from '@muster/protocol/api/api-error.ts'
import { MutationCache, QueryCache, QueryClient } from '@tanstack/react-query'
import { sessionQuery } from './queries.ts'

/** Number of retries when the coordinator is unreachable or overloaded. */
const RETRIES = 2

/** Creates the query cache. Any 401 response immediately invalidates the cached session. */
export function createQueryClient(): QueryClient {
  const onError = (error: unknown) => {
    if (error instanceof ApiError && error.status === 401) void client.invalidateQueries(sessionQuery)
  }
  const client: QueryClient = new QueryClient({
    queryCache: new QueryCache({ onError }),
    mutationCache: new MutationCache({ onError }),
    defaultOptions: {
      queries: {
        staleTime: 10_000,
        retry: (count, error) => error instanceof ApiError && error.isTransient && count < RETRIES,
      },
      mutations: { retry: false },
    },
  })
  return client
}
