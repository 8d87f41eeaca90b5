import type { NewInvitation } from '@muster/protocol/wire/groups.ts'
import { queryOptions, useMutation, useQueryClient } from '@tanstack/react-query'
import { api } from '../api/api.ts'

/** Groups in which the account is. */
export const groupsQuery = queryOptions({
  queryKey: ['groups', 'list'],
  queryFn: ({ signal }) => api.groups.list({ signal }),
})

/** Who is in a group. */
export function membersQuery(id: string) {
  return queryOptions({
    queryKey: ['groups', 'members', id],
    queryFn: ({ signal }) => api.groups.members(id, { signal }),
  })
}

/** Links by which people can join a group of one's own. */
export function invitationsQuery(id: string) {
  return queryOptions({
    queryKey: ['groups', 'invitations', id],
    queryFn: ({ signal }) => api.groups.invitations(id, { signal }),
  })
}

/** The group into which an invitation leads. */
export function invitedQuery(token: string) {
  return queryOptions({
    queryKey: ['invited', token],
    queryFn: ({ signal }) => api.groups.previewInvitation(token, { signal }),
    retry: false,
    gcTime: 0,
  })
}

/** Something that changes groups, and with them what others share with the account. */
export function useGroupChange<Wish, Result>(change: (wish: Wish) => Promise<Result>) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: change,
    onSuccess: async () => {
      await client.invalidateQueries({ queryKey: ['groups'] })
      await client.invalidateQueries({ queryKey: ['contexts'] })
      await client.invalidateQueries({ queryKey: ['clusters'] })
    },
  })
}

/** Makes a link by which people join; its secret lives with the dialog, not in the memory of the pages. */
export function useInvite(id: string) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: (wish: NewInvitation) => api.groups.invite(id, wish),
    gcTime: 0,
    onSuccess: () => client.invalidateQueries({ queryKey: ['groups', 'invitations', id] }),
  })
}
