import type { AcceptedReply, ProviderPurpose } from '@muster/protocol/wire/providers.ts'
import { useMutation, useQueryClient } from '@tanstack/react-query'
import { rememberNext } from '../accounts/provider-trip.ts'
import { enter } from './account-mutations.ts'
import { api } from './api.ts'

/** How somebody leaves for an identity provider. */
interface Departure {
  readonly provider: string
  readonly purpose: ProviderPurpose
  /** Page to come back to. */
  readonly next: string
}

/** Leaves for an identity provider, which sends the browser back to `/signin/with/PROVIDER`. */
export function useLeaveForProvider() {
  return useMutation({
    mutationFn: ({ provider, purpose }: Departure) => api.providers.begin(provider, purpose),
    onSuccess: (url, { next }) => {
      rememberNext(next)
      window.location.assign(url)
    },
  })
}

/** Hands in the reply of an identity provider. */
export function useAcceptReply() {
  const client = useQueryClient()
  return useMutation({
    mutationFn: ({ provider, query }: { readonly provider: string; readonly query: string }) =>
      api.providers.accept(provider, query),
    onSuccess: ({ purpose, session }: AcceptedReply) => {
      if (purpose === 'sign-in') enter(client, session)
    },
  })
}

/** No longer lets somebody at an identity provider sign in. */
export function useRemoveIdentity() {
  const client = useQueryClient()
  return useMutation({
    mutationFn: (id: string) => api.providers.removeIdentity(id),
    onSuccess: () => client.invalidateQueries({ queryKey: ['identities'] }),
  })
}

/** Confirms with the password that it is still the owner who sits here. */
export function useConfirm() {
  return useMutation({ mutationFn: (password: string) => api.accounts.confirm(password) })
}
