import { readOwnEntry } from '@muster/contexts/context/find-entry.ts'
import type { Publication } from '@muster/protocol/wire/market.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { infiniteQueryOptions, queryOptions, useMutation, useQueryClient } from '@tanstack/react-query'
import { api } from '../api/api.ts'

/** What the address of the market keeps. */
export interface MarketSearch {
  readonly query?: string | undefined
  readonly tag?: string | undefined
}

/** Entries page by page, the best matches first. */
export function marketQuery({ query, tag }: MarketSearch) {
  return infiniteQueryOptions({
    queryKey: ['market', 'list', query ?? '', tag ?? ''],
    queryFn: ({ signal, pageParam }) =>
      api.market.list({
        ...withoutUndefined({ query, tag }),
        ...(pageParam === '' ? {} : { cursor: pageParam }),
        signal,
      }),
    initialPageParam: '',
    getNextPageParam: ({ nextCursor }) => nextCursor,
    // The former result stays while the next one is fetched: the list does not jump at each letter.
    placeholderData: (former) => former,
  })
}

/** One entry with its description. */
export function entryQuery(id: string) {
  return queryOptions({ queryKey: ['market', 'one', id], queryFn: ({ signal }) => api.market.get(id, { signal }) })
}

/** The own entry of a context or cluster; null when it is not in the market. */
export function ownEntryQuery({ id, name }: { readonly id: string; readonly name: string }) {
  return queryOptions({
    queryKey: ['market', 'own', id],
    queryFn: async ({ signal }) => (await readOwnEntry(api, { id, name }, { signal })) ?? null,
  })
}

/** Publishes a version of a context. */
export function usePublish(id: string) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: (publication: Publication) => api.market.publish(id, publication),
    onSuccess: () => client.invalidateQueries({ queryKey: ['market'] }),
  })
}

/** Takes the version that is shown out of the market. */
export function useWithdraw(id: string) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: (version: number) => api.market.withdraw(id, version),
    onSuccess: () => client.invalidateQueries({ queryKey: ['market'] }),
  })
}
