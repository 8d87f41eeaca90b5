import type { NewShare } from '@muster/protocol/wire/accounts/sharing.ts'
import { useQuery } from '@tanstack/react-query'
import { useChange } from '../api/use-change.ts'
import type { SharedKind } from './shared-kind.ts'

/** Lists a resource's shares. */
export function useShares({ api, subject }: SharedKind, id: string) {
  return useQuery({ queryKey: [subject, 'shares', id], queryFn: ({ signal }) => api.list(id, { signal }) })
}

/** Creates a share or changes its permission. */
export function useShare({ api, subject }: SharedKind, id: string) {
  return useChange([subject, 'shares', id], (share: NewShare) => api.set(id, share))
}

/** Revokes a share. With the user's own name, it gives up their access. */
export function useUnshare({ api, subject }: SharedKind, id: string) {
  return useChange([subject], (name: string) => api.end(id, { with: name }))
}
