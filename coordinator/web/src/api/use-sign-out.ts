import { useMutation, useQueryClient } from '@tanstack/react-query'
import { useNavigate } from '@tanstack/react-router'
import { forgetDrafts } from '../drafts/drafts.ts'
import { forgetOpened } from '../sealing/opened-texts.ts'
import { api } from './api.ts'
import { sessionQuery } from './queries.ts'
import { setSignedInHint } from './session-hint.ts'

/** Signs out and redirects to the sign-in page. */
export function useSignOut() {
  const leave = useLeave()
  return useMutation({ mutationFn: () => api.accounts.signOut(), onSettled: leave })
}

/** Deletes the account and everything it owns, then redirects to the sign-in page. Nothing changes on failure. */
export function useDeleteAccount() {
  const leave = useLeave()
  return useMutation({
    mutationFn: (password: string | undefined) =>
      api.accounts.deleteAccount(password === undefined ? {} : { password }),
    onSuccess: leave,
  })
}

/** Clears all cached data and redirects to the sign-in page. */
function useLeave(): () => Promise<void> {
  const client = useQueryClient()
  const navigate = useNavigate()
  return async () => {
    setSignedInHint(false)
    forgetOpened()
    forgetDrafts(sessionStorage)
    client.clear()
    client.setQueryData(sessionQuery.queryKey, null)
    await navigate({ to: '/signin', search: {} })
  }
}
