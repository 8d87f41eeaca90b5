import type { NewInvitation } from '@muster/protocol/wire/accounts/groups.ts'
import { queryOptions, useMutation, useQueryClient } from '@tanstack/react-query'
import { api } from '../api/api.ts'

/** Groups that the account belongs to. */
export const groupsQuery = queryOptions({
  queryKey: ['groups', 'list'],
  queryFn: ({ signal }) => api.groups.list({ signal }),
})

/** A group's members. */
export function membersQuery(id: string) {
  return queryOptions({
    queryKey: ['groups', 'members', id],
    queryFn: ({ signal }) => api.groups.members(id, { signal }),
  })
}

/** Active invitation links for a group that the user owns. */
export function invitationsQuery(id: string) {
  return queryOptions({
    queryKey: ['groups', 'invitations', id],
    queryFn: ({ signal }) => api.groups.invitations(id, { signal }),
  })
}

/** The group that an invitation token belongs to. */
export function invitedQuery(token: string) {
  return queryOptions({
    queryKey: ['invited', token],
    queryFn: ({ signal }) => api.groups.previewInvitation({ token }, { signal }),
    retry: false,
    gcTime: 0,
  })
}

/** Wraps a mutation that changes groups, and refreshes everything that may be shared through them. */
export function useGroupChange<Input, Result>(change: (input: Input) => Promise<Result>) {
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

/** Creates an invitation link. Its token is not kept in the cache. */
export function useInvite(id: string) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: (input: NewInvitation) => api.groups.invite(id, input),
    gcTime: 0,
    onSuccess: () => client.invalidateQueries({ queryKey: ['groups', 'invitations', id] }),
  })
}
