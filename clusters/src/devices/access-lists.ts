import { ApiError } from '@muster/protocol/api/api-error.ts'
import { allItems } from '@muster/protocol/api/paging.ts'
import type { CallOptions } from '@muster/protocol/api/requester.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import { readCloudUsers } from '@muster/protocol/orders/cloud-users.ts'
import { OrderError } from '@muster/protocol/orders/order-error.ts'
import { type ListPosition, signList } from '@muster/protocol/orders/signed-lists.ts'
import type { SignedUser } from '@muster/protocol/wire/clusters/cloud-access.ts'
import { formatAllowance } from '../planning/format-catalog.ts'
import type { Suspect } from './suspects.ts'
import type { SyncResult } from './sync-clusters.ts'

/*
 * The access list of a cloud counts only while its signer is one of the owner's clients. So before a client is removed,
 * another one signs its lists, with only the guests that the owner has recognized.
 */

interface CloudList {
  readonly cloudId: string
  readonly cloud: string
  readonly users: readonly SignedUser[]
  readonly position: ListPosition
}

/**
 * Lists the guests of the account's clouds, whoever has signed them: another device may have carried a thief's change on.
 *
 * @param leaving - signing keys of the devices that are removed
 */
export async function findGuests(
  client: OwnerClient,
  leaving: ReadonlySet<string>,
  options: CallOptions,
): Promise<readonly Suspect[]> {
  const guests: Suspect[] = []
  await forEachList(client, leaving, options, async ({ cloudId, cloud, users }) => {
    for (const user of users) {
      const name = await verifiedName(client, cloudId, user, options)
      const description = `guest of the cloud ${cloud} (${formatAllowance(user.allowance)})`
      guests.push({ id: guestIdOf(cloudId, user), name, description, since: user.since })
    }
    return false
  })
  return guests
}

/** Signs the lists with only the guests whose `Suspect.id` is in `kept`. A list that fails does not stop the others. */
export function keepGuests(
  client: OwnerClient,
  leaving: ReadonlySet<string>,
  kept: ReadonlySet<string>,
  options: CallOptions,
): Promise<readonly SyncResult[]> {
  return forEachList(client, leaving, options, async ({ cloudId, users: before, position }) => {
    const users = before.filter((user) => kept.has(guestIdOf(cloudId, user)))
    if (users.length === before.length && !leaving.has(position.signer ?? '')) return false
    await signList(client, position, { cloudId, users }, (change) =>
      client.api.clouds.setAccess(cloudId, change, { signal: options.signal }),
    )
    return true
  })
}

/** It covers the limits, so that a guest whose limits rise after the review is not kept. */
function guestIdOf(cloudId: string, { account, id, allowance }: SignedUser): string {
  return JSON.stringify([cloudId, account, id, allowance])
}

/** Visits the lists that are valid, or were until their signer was unlinked. `visit` returns whether it has signed. */
async function forEachList(
  client: OwnerClient,
  leaving: ReadonlySet<string>,
  { signal }: CallOptions,
  visit: (list: CloudList) => Promise<boolean>,
): Promise<readonly SyncResult[]> {
  // An unlinked client cannot verify a signer.
  client.requireAdmitted()
  const clouds = await allItems((page) => client.api.clouds.list(page), { signal })
  const results: SyncResult[] = []
  for (const { id: cloudId, name: cloud } of clouds.filter(({ owner }) => owner === undefined)) {
    const name = `the access list of cloud ${cloud}`
    try {
      const { users, void: stale, position } = await readCloudUsers(client, cloudId, signal)
      const { signer = '', staleReason } = position
      if (staleReason !== undefined && !leaving.has(signer)) continue
      if (staleReason !== undefined && staleReason !== 'unknown-signer')
        throw new OrderError('refused', 'The coordinator has an outdated copy')
      const isUpdated = await visit({ cloudId, cloud, users: [...users, ...stale], position })
      results.push({ name, isUpdated, error: undefined })
    } catch (cause) {
      signal?.throwIfAborted()
      if (!(cause instanceof CodedError)) throw cause
      const hint = `Its guests can launch nothing, and lose their machines in an hour. Review the list on the cloud's page or with "muster share cloud ${cloud}", and sign it again.`
      results.push({ name, isUpdated: false, error: new OrderError('refused', cause.message, { cause, hint }) })
    }
  }
  return results
}

/** A grant applies to its ID, so a name that does not resolve to that ID must not be shown as the user. */
async function verifiedName(
  { api }: OwnerClient,
  cloudId: string,
  { account, id }: SignedUser,
  { signal }: CallOptions,
): Promise<string> {
  const stored = await api.clouds.access(cloudId, { with: account, signal }).catch((error: unknown) => {
    if (error instanceof ApiError) return undefined
    throw error
  })
  return id === undefined || id === stored?.found?.id ? account : `unknown user ${id}, listed as "${account}"`
}
