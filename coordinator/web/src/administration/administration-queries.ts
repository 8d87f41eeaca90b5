import type { Page } from '@muster/protocol/wire/common.ts'
import { infiniteQueryOptions, queryOptions, useMutation, useQueryClient } from '@tanstack/react-query'
import { api } from '../api/api.ts'

interface Asked {
  readonly cursor?: string
  readonly signal: AbortSignal
}

/** Lists of a whole coordinator may be long: they come page by page. */
function pagesOf<Item>(key: readonly unknown[], read: (page: Asked) => Promise<Page<Item>>) {
  return infiniteQueryOptions({
    queryKey: ['administration', ...key],
    queryFn: ({ pageParam, signal }) => read({ signal, ...(pageParam === '' ? {} : { cursor: pageParam }) }),
    initialPageParam: '',
    getNextPageParam: ({ nextCursor }) => nextCursor,
  })
}

/** @param login - part of the sign-in name */
export function accountPages(login: string) {
  return pagesOf(['accounts', login], (page) => api.administration.accounts({ ...page, ...(login && { login }) }))
}

/** @param hasFailed - only those whose last apply has */
export function machinePages(hasFailed: boolean) {
  return pagesOf(['machines', hasFailed], (page) => api.administration.machines({ ...page, hasFailed }))
}

/** All groups. */
export const groupPages = pagesOf(['groups'], (page) => api.administration.groups(page))

/** Entries of the market that were reported or hidden. */
export const moderatedPages = pagesOf(['market'], (page) => api.administration.market(page))

/** Each is asked whether it works, so not again at every look. */
export const providersQuery = queryOptions({
  queryKey: ['administration', 'providers'],
  queryFn: ({ signal }) => api.administration.providers({ signal }),
  staleTime: 60_000,
})

/** Makes somebody an operator, or a plain user again. */
export function useChangeOperator() {
  const client = useQueryClient()
  return useMutation({
    mutationFn: ({ login, isOperator }: { login: string; isOperator: boolean }) =>
      isOperator ? api.administration.appoint(login) : api.administration.dismiss(login),
    onSuccess: async () => {
      await client.invalidateQueries({ queryKey: ['session'] })
      await client.invalidateQueries({ queryKey: ['administration', 'accounts'] })
    },
  })
}
