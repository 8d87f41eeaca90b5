import { ApiError } from '@muster/protocol/api/api-error.ts'
import { allItems } from '@muster/protocol/api/paging.ts'
import type { CallOptions } from '@muster/protocol/api/requester.ts'
import { isSameJson } from '@muster/protocol/encoding/json.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import { readCloudUsers } from '@muster/protocol/orders/cloud-users.ts'
import { OrderError } from '@muster/protocol/orders/order-error.ts'
import { type ListDraft, type ListPosition, signList } from '@muster/protocol/orders/signed-lists.ts'
import type { SignedUser } from '@muster/protocol/wire/clusters/cloud-access.ts'
import { formatAllowance } from '../planning/format-catalog.ts'

/*
 * The access list of a cloud counts only while its signer is one of the owner's clients. So before a client
 * is removed, another one signs its lists. A thief could have added anyone, so the owner reviews them first, and only what
 * she has reviewed is signed.
 */

/** A verified access list, as shown to the owner. */
export interface ReviewedList {
  /** Such as "cloud cern". */
  readonly subject: string
  /** What will be signed. */
  readonly draft: ListDraft
  /** Describes each user on the list. */
  readonly grants: readonly string[]
}

/** What happened to one cluster or access list. */
export interface SyncResult {
  readonly name: string
  readonly isUpdated: boolean
  /** Why it is not up to date; undefined if it is. */
  readonly error: CodedError<string> | undefined
}

interface Subject {
  readonly id: string
  readonly name: string
}

interface CurrentList extends Pick<ReviewedList, 'draft'> {
  readonly position: ListPosition
}

/** Finds the valid lists that a client has signed, unless they are empty. `takeOverLists` reports those that fail. */
export async function reviewLists(
  client: OwnerClient,
  signingKey: string,
  options: CallOptions,
): Promise<readonly ReviewedList[]> {
  const reviewed: ReviewedList[] = []
  await forEachList(client, signingKey, options, async ({ name }, { draft }) => {
    const grants: string[] = []
    for (const user of draft.users) grants.push(await formatUser(client, draft.cloudId, user, options))
    if (grants.length > 0) reviewed.push({ subject: `cloud ${name}`, draft, grants })
  })
  return reviewed
}

/** Describes a list in one line. */
export function formatReviewedList({ subject, grants }: ReviewedList): string {
  return `${subject}: ${grants.join('; ')}.`
}

/**
 * Signs the lists of a client that is about to be removed. A list that fails does not stop the others.
 *
 * @param approved - from `reviewLists`. Any other list with users on it is reported, and suspended by the removal.
 */
export function takeOverLists(
  client: OwnerClient,
  signingKey: string,
  approved: readonly ReviewedList[],
  options: CallOptions,
): Promise<readonly SyncResult[]> {
  return forEachList(client, signingKey, options, async ({ id }, { draft, position }) => {
    const isEmpty = draft.users.length === 0
    if (!isEmpty && !approved.some((list) => isSameJson(list.draft, draft))) {
      throw new OrderError('refused', 'You have not approved its current users')
    }
    await signList(client, position, draft, (change) =>
      client.api.clouds.setAccess(id, change, { signal: options.signal }),
    )
  })
}

/** Visits the account's valid lists that have this signer. */
async function forEachList(
  client: OwnerClient,
  signingKey: string,
  { signal }: CallOptions,
  visit: (subject: Subject, list: CurrentList) => Promise<void>,
): Promise<readonly SyncResult[]> {
  // An unlinked client cannot verify a signer.
  client.requireAdmitted()
  const clouds = await allItems((page) => client.api.clouds.list(page), { signal })
  const results: SyncResult[] = []
  for (const subject of clouds.filter(({ owner }) => owner === undefined)) {
    const name = `the access list of cloud ${subject.name}`
    try {
      const list = await readCloudList(client, subject.id, signal)
      if (list.position.signer !== signingKey) continue
      if (list.position.staleReason !== undefined)
        throw new OrderError('refused', 'The coordinator has an outdated copy')
      await visit(subject, list)
      results.push({ name, isUpdated: true, error: undefined })
    } catch (cause) {
      signal?.throwIfAborted()
      if (!(cause instanceof CodedError)) throw cause
      const error = new OrderError('refused', cause.message, { cause, hint: formatRenewalHint(subject) })
      results.push({ name, isUpdated: false, error })
    }
  }
  return results
}

async function readCloudList(client: OwnerClient, cloudId: string, signal?: AbortSignal): Promise<CurrentList> {
  const { users, position } = await readCloudUsers(client, cloudId, signal)
  return { draft: { cloudId, users: [...users] }, position }
}

/** A grant applies to its ID, so a name that does not resolve to that ID must not be shown as the user. */
async function formatUser(
  { api }: OwnerClient,
  cloudId: string,
  { account, id, allowance }: SignedUser,
  { signal }: CallOptions,
): Promise<string> {
  const stored = await api.clouds.access(cloudId, { with: account, signal }).catch((error: unknown) => {
    if (error instanceof ApiError) return undefined
    throw error
  })
  const name = id === undefined || id === stored?.found?.id ? account : `unknown user ${id}, listed as "${account}"`
  return `${name} (${formatAllowance(allowance)})`
}

function formatRenewalHint({ name }: Subject): string {
  return `Its guests can launch nothing, and lose their machines in an hour. Review the list on the cloud's page or with "muster share cloud ${name}", and sign it again.`
}
