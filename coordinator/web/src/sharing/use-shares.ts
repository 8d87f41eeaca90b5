import type { NewShare } from '@muster/protocol/wire/sharing.ts'
import { useMutation, useQuery, useQueryClient } from '@tanstack/react-query'
import type { SharedKind } from './shared-kind.ts'

/** With whom a thing is shared. */
export function useShares({ api, subject }: SharedKind, id: string) {
  return useQuery({ queryKey: [subject, 'shares', id], queryFn: ({ signal }) => api.list(id, { signal }) })
}

/** Shares a thing, or changes what somebody may do with it. */
export function useShare({ api, subject }: SharedKind, id: string) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: (share: NewShare) => api.set(id, share),
    onSuccess: () => client.invalidateQueries({ queryKey: [subject, 'shares', id] }),
  })
}

/** Ends a share; with one's own name, gives it back. */
export function useUnshare({ api, subject }: SharedKind, id: string) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: (name: string) => api.end(id, name),
    onSuccess: () => client.invalidateQueries({ queryKey: [subject] }),
  })
}

/** Takes a thing over that its owner offers. */
export function useTakeOver({ api, subject }: SharedKind, id: string) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: () => api.takeOver(id),
    onSuccess: () => client.invalidateQueries({ queryKey: [subject] }),
  })
}
