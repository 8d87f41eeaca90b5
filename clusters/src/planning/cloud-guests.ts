import type { CloudUsers } from '@muster/protocol/orders/cloud-users.ts'
import type { Cloud } from '@muster/protocol/wire/cloud-agents.ts'
import type { CloudAllowance, CloudUser } from '@muster/protocol/wire/clouds.ts'
import { describeAllowance } from './offer-words.ts'

/**
 * How far somebody is who may use a cloud: `open` · `in-file` named in the file of its agent, which alone can change that ·
 * `waiting` its agent has not heard of her yet, or of her limits · `ending` it has not heard yet that she may not any more ·
 * `void` on a list that counts no longer
 */
export type GuestState = 'open' | 'in-file' | 'waiting' | 'ending' | 'void'

/** Somebody who may use a cloud beside its owner. */
export interface CloudGuest {
  readonly account: string
  readonly allowance: CloudAllowance
  readonly state: GuestState
  /** What her machines take; undefined before the agent has told. */
  readonly use: CloudUser | undefined
  /** Does not want to use the cloud. */
  readonly hasDeclined?: true
}

/**
 * Brings together what the owner has signed and what the agent says that it does.
 *
 * @param list - undefined while it is read, and for everybody but the owner
 */
export function guestsOf(
  { owner, report }: Pick<Cloud, 'owner' | 'report'>,
  list: (Pick<CloudUsers, 'version' | 'users' | 'void'> & Partial<Pick<CloudUsers, 'declined'>>) | undefined,
): readonly CloudGuest[] {
  const told = report?.users ?? []
  if (list === undefined) {
    return told.map((use) => guestOf(use, owner === undefined && use.isSigned !== true ? 'in-file' : 'open'))
  }
  const inFile = told.filter(({ isSigned }) => isSigned !== true)
  const isInFile = ({ account }: { readonly account: string }) => inFile.some((user) => user.account === account)
  const useOf = (account: string) => told.find((user) => user.account === account)
  const isFollowed = (report?.access ?? 0) >= list.version
  const signed = list.users.map(({ account, allowance }): CloudGuest => {
    const use = useOf(account)
    const isSame = use !== undefined && describeAllowance(use.allowance) === describeAllowance(allowance)
    return { account, allowance, state: isFollowed || isSame ? 'open' : 'waiting', use }
  })
  const former = list.void.map(
    ({ account, allowance }): CloudGuest => ({ account, allowance, state: 'void', use: useOf(account) }),
  )
  const listed = new Set([...list.users, ...list.void].map(({ account }) => account))
  const ending = told.filter(({ account, isSigned }) => isSigned === true && !listed.has(account))
  const guests = [
    ...inFile.map((use) => guestOf(use, 'in-file')),
    ...[...signed, ...former].filter((guest) => !isInFile(guest)),
    ...ending.map((use) => guestOf(use, 'ending')),
  ]
  const declined = (list.declined ?? []).filter(({ right }) => right === 'use')
  // The file may name somebody by id.
  const hasDeclined = (name: string) => declined.some(({ login, accountId }) => [login, accountId].includes(name))
  return guests.map((guest) => (hasDeclined(guest.account) ? { ...guest, hasDeclined: true } : guest))
}

function guestOf(use: CloudUser, state: GuestState): CloudGuest {
  return { account: use.account, allowance: use.allowance, state, use }
}
