import { allItems } from '@muster/protocol/api/paging.ts'
import { browserName } from '@muster/protocol/format/browser-name.ts'
import { type OwnerClient, openClient } from '@muster/protocol/orders/client.ts'
import type { KeyedMachine } from '@muster/protocol/orders/guest-keys.ts'
import type { NewcomerLink } from '@muster/protocol/orders/link.ts'
import { type OwnedMachine, openMachine } from '@muster/protocol/orders/owned-machine.ts'
import { type QueryClient, queryOptions, useMutation, useQuery, useQueryClient } from '@tanstack/react-query'
import { api } from '../api/api.ts'
import { browserClock } from '../api/browser-clock.ts'
import { browserRandom } from '../api/browser-random.ts'
import { sessionQuery } from '../api/queries.ts'
import { createBrowserStore } from './browser-store.ts'

/** This browser as a client of the account, and whether it is on the account's keyring. */
export interface Owner {
  readonly client: OwnerClient
  readonly isKnown: boolean
}

/**
 * Opens this browser as a client, generating its keys on first use. It is refetched when another client changes the
 * keyring.
 */
export function ownerQuery(accountId: string | undefined) {
  return queryOptions({
    queryKey: ['keyring', accountId],
    queryFn: async ({ signal }): Promise<Owner> => {
      const id = accountId ?? ''
      const client = await openClient({
        api,
        accountId: id,
        name: browserName(navigator.userAgent).slice(0, 100),
        store: createBrowserStore(id),
        random: browserRandom,
        now: () => new Date().toISOString(),
      })
      return { client, isKnown: await client.synchronize(signal) }
    },
    enabled: accountId !== undefined,
    // The result contains functions, which never compare equal.
    structuralSharing: false,
    staleTime: Number.POSITIVE_INFINITY,
  })
}

/** Returns this browser as a client of the signed-in account. */
export function useOwner() {
  const { data: session } = useQuery(sessionQuery)
  return useQuery(ownerQuery(session?.account.id))
}

/** Returns this browser as a client of the signed-in account, outside of a component. */
export async function ensureOwner(queries: QueryClient): Promise<Owner> {
  const session = await queries.ensureQueryData(sessionQuery)
  return await queries.fetchQuery(ownerQuery(session?.account.id))
}

/**
 * Opens a channel for sending orders to a machine.
 *
 * @throws {OrderError} unknown-machine
 */
export function connectTo(owner: Owner, machine: KeyedMachine, signal: AbortSignal): OwnedMachine {
  return openMachine(owner.client, owner.client.keysOf(machine), { clock: browserClock, signal })
}

/** Authorizes another browser or CLI. */
export function useAdmitClient(owner: Owner) {
  const queries = useQueryClient()
  return useMutation({
    mutationFn: (link: NewcomerLink) => owner.client.admit(link),
    onSettled: () => queries.invalidateQueries({ queryKey: ['keyring'] }),
  })
}

/** Removes a browser or CLI from the keyring, so that machines stop trusting it. */
export function useRemoveClient(owner: Owner) {
  const queries = useQueryClient()
  return useMutation({
    mutationFn: async (signingKey: string) => {
      const machines = await allItems((page) => api.machines.list(page), {})
      await owner.client.remove(signingKey, machines)
    },
    onSettled: () => queries.invalidateQueries({ queryKey: ['keyring'] }),
  })
}
