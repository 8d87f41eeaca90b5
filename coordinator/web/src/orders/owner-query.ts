import { findOpenSteps, formatFailures } from '@muster/clusters/devices/open-steps.ts'
import {
  finishRemoval,
  listGatewayClouds,
  planRemoval,
  type RemovalChoice,
  type RemovalPlan,
  replaceSecrets,
  revokeAccess,
} from '@muster/clusters/devices/remove-device.ts'
import { admitClient, linkWith, syncClusters } from '@muster/clusters/devices/sync-clusters.ts'
import { browserName } from '@muster/protocol/format/browser-name.ts'
import { type OwnerClient, openClient } from '@muster/protocol/orders/client.ts'
import { createClientKey, openKeyClient } from '@muster/protocol/orders/client-key.ts'
import { fetchClientNames } from '@muster/protocol/orders/keyring.ts'
import type { NewcomerLink } from '@muster/protocol/orders/link.ts'
import { type OwnedMachine, openMachine } from '@muster/protocol/orders/owned-machine.ts'
import type { Secret } from '@muster/protocol/secret.ts'
import type { Client } from '@muster/protocol/wire/accounts/keyring.ts'
import type { Machine } from '@muster/protocol/wire/machines/machines.ts'
import {
  type QueryClient,
  queryOptions,
  useIsMutating,
  useMutation,
  useQuery,
  useQueryClient,
} from '@tanstack/react-query'
import { api } from '../api/api.ts'
import { browserClock } from '../api/browser-clock.ts'
import { browserRandom } from '../api/browser-random.ts'
import { sessionQuery } from '../api/queries.ts'
import { createBrowserStore, takeNewKeys } from './browser-store.ts'
import { takeClientKey } from './linked-client.ts'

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
    // It takes no abort signal: it may publish a keyring, whose event would cancel it before it has stored that keyring.
    queryFn: async (): Promise<Owner> => {
      const id = accountId ?? ''
      const client = await openClient({
        api,
        accountId: id,
        name: browserName(navigator.userAgent).slice(0, 100),
        keys: takeNewKeys(),
        store: createBrowserStore(id),
        random: browserRandom,
        now,
      })
      return { client, isKnown: (await client.synchronize()) || (await linkFromUrl(client)) }
    },
    enabled: accountId !== undefined,
    // The result contains functions, which never compare equal.
    structuralSharing: false,
    staleTime: Number.POSITIVE_INFINITY,
  })
}

/** Returns this browser as a client of the signed-in account. */
export function useOwner(isEnabled = true) {
  const { data: session } = useQuery(sessionQuery)
  return useQuery(ownerQuery(isEnabled ? session?.account.id : undefined))
}

/** The names of the account's devices according to the coordinator, as one phrase. Undefined until they are known. */
export function useDeviceNames(): string | undefined {
  const { data = [] } = useQuery({
    queryKey: ['keyring', 'names'],
    queryFn: ({ signal }) => fetchClientNames(api, { signal }),
  })
  return data.length === 0 ? undefined : new Intl.ListFormat('en').format(new Set(data.map((name) => `“${name}”`)))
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
export function connectTo(owner: Owner, machine: Pick<Machine, 'id' | 'keys'>, signal: AbortSignal): OwnedMachine {
  return openMachine(owner.client, owner.client.keysOf(machine), { clock: browserClock, signal })
}

/** Authorizes another browser or CLI, and encrypts the secrets of all clusters to it. */
export function useAdmitClient(owner: Owner | undefined) {
  return useKeyringChange(
    async (link: NewcomerLink) => owner && (await admitClient(owner.client, link, { now: Date.now() })),
  )
}

/**
 * Removes a client as planned, or without a plan finishes the latest removal, as far as a browser can.
 *
 * @returns what is still open, and whether gateways are waiting for the CLI
 */
export function useRemoveClient({ client }: Owner) {
  return useKeyringChange(async (removal: (RemovalChoice & { readonly plan: RemovalPlan }) | undefined) => {
    const revoked = removal === undefined ? [] : await revokeAccess(client, removal.plan, removal, { now: Date.now() })
    const failures = formatFailures([...revoked, ...(await replaceSecrets(client, [], { now: Date.now() }))])
    const needsCli = (await listGatewayClouds(client, {})).length > 0
    if (failures.length === 0 && !needsCli) await finishRemoval(client, {})
    // The CLI replaces the host keys again, so invitations would be sent too early.
    const open = needsCli
      ? ['The steps on your gateways, which need the CLI. It then lists what else is left.']
      : await findOpenSteps(client, {})
    return { needsCli, open: [...failures, ...open] }
  })
}

/** Creates and links a client key with this name. `useClusterSync` then encrypts the secrets of all clusters to it. */
export function useCreateClientKey({ client }: Owner) {
  return useKeyringChange((name: string) => createClientKey(client, { name, now }))
}

/** Links this browser with a client key. */
export function useLinkWithKey({ client }: Owner) {
  return useKeyringChange((key: Secret) => linkWithKey(client, key))
}

/** Starts a new list of clients. The session must have signed in again. */
export function useResetKeyring({ client }: Owner) {
  return useKeyringChange<void, void>(() => client.reset(api))
}

/** Brings the clusters up to date with the keyring, when the page opens and whenever the keyring changes. */
export function useClusterSync({ client }: Owner) {
  const isChanging = useIsMutating({ mutationKey: ['keyring'] }) > 0
  return useQuery({
    queryKey: ['cluster-sync', client.accountId, client.keyring().version],
    queryFn: () => syncClusters(client, { now: Date.now() }),
    enabled: !isChanging,
    gcTime: 0,
    staleTime: Number.POSITIVE_INFINITY,
  })
}

/** The plan for removing a client, and the names of the clouds whose gateways it affects. */
export function useRemovalPlan({ client }: Owner, leaving: Client) {
  return useQuery({
    queryKey: ['removal-plan', leaving.signing],
    queryFn: async ({ signal }) => ({
      plan: await planRemoval(client, [leaving], { signal }),
      gateways: (await listGatewayClouds(client, { signal })).map(({ name }) => name),
    }),
    gcTime: 0,
    // What the owner approves must not change while she reads it.
    staleTime: Number.POSITIVE_INFINITY,
  })
}

function useKeyringChange<Input, Output>(mutationFn: (input: Input) => Promise<Output>) {
  const queries = useQueryClient()
  return useMutation({
    mutationKey: ['keyring'],
    mutationFn,
    // Input and output may be a secret key.
    gcTime: 0,
    onSettled: () => queries.invalidateQueries({ queryKey: ['keyring'] }),
  })
}

async function linkWithKey(client: OwnerClient, key: Secret): Promise<void> {
  const trusted = await openKeyClient(key, { api, accountId: client.accountId, random: browserRandom, now })
  await linkWith(trusted, client, { now: Date.now() })
}

/** Links this browser if its URL had a client key. A key that does not work leaves it unlinked. */
async function linkFromUrl(client: OwnerClient): Promise<boolean> {
  const key = takeClientKey()
  if (key !== undefined) await linkWithKey(client, key).catch(() => undefined)
  return key !== undefined && client.isLinked()
}

function now(): string {
  return new Date().toISOString()
}
