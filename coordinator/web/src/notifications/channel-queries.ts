import { queryOptions, useMutation, useQueryClient } from '@tanstack/react-query'
import { api } from '../api/api.ts'

/** The account's notification channels. It polls, because deliveries cause no events. */
export const channelsQuery = queryOptions({
  queryKey: ['notification-channels'],
  queryFn: ({ signal }) => api.notifications.list({ signal }),
  refetchInterval: 15_000,
})

/** A request that changes a channel. It is pending until the list has been reloaded. */
export function useChannelChange<Result>(mutationFn: () => Promise<Result>) {
  const client = useQueryClient()
  return useMutation({ mutationFn, onSuccess: () => client.invalidateQueries({ queryKey: channelsQuery.queryKey }) })
}
