import type { CloudUsers } from '@muster/protocol/orders/cloud-users.ts'
import type { Cloud } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { CloudAllowance, CloudUser } from '@muster/protocol/wire/clusters/clouds.ts'
import { formatAllowance } from '../planning/format-catalog.ts'

/**
 * The status of a guest's access to a cloud.
 *
 * - `open`: active
 * - `in-file`: granted in the agent's configuration file, and only changeable there
 * - `waiting`: the agent has not yet received the grant or its new limits
 * - `ending`: the agent has not yet received the revocation
 * - `void`: on an access list that is no longer valid
 */
export type GuestState = 'open' | 'in-file' | 'waiting' | 'ending' | 'void'

/** A user other than the owner who may use a cloud. */
export interface CloudGuest {
  readonly account: string
  readonly allowance: CloudAllowance
  readonly state: GuestState
  /** The guest's current usage; undefined until the agent has reported it. */
  readonly use: CloudUser | undefined
  /** True if the guest has declined access. */
  readonly hasDeclined?: true
}

/**
 * Merges the access list that the owner signed with the access that the agent reports enforcing.
 *
 * @param list - undefined while it is loading, and for everyone but the owner
 */
export function guestsOf(
  { owner, report }: Pick<Cloud, 'owner' | 'report'>,
  list: (Pick<CloudUsers, 'version' | 'users' | 'void'> & Partial<Pick<CloudUsers, 'declined'>>) | undefined,
): readonly CloudGuest[] {
  const reported = report?.users ?? []
  if (list === undefined) {
    return reported.map((use) => guestOf(use, owner === undefined && use.isSigned !== true ? 'in-file' : 'open'))
  }
  const inFile = reported.filter(({ isSigned }) => isSigned !== true)
  const isInFile = ({ account }: { readonly account: string }) => inFile.some((user) => user.account === account)
  const usageOf = (account: string) => reported.find((user) => user.account === account)
  const isAgentUpToDate = (report?.access ?? 0) >= list.version
  const signed = list.users.map(({ account, allowance }): CloudGuest => {
    const use = usageOf(account)
    const isSame = use !== undefined && formatAllowance(use.allowance) === formatAllowance(allowance)
    return { account, allowance, state: isAgentUpToDate || isSame ? 'open' : 'waiting', use }
  })
  const voided = list.void.map(
    ({ account, allowance }): CloudGuest => ({ account, allowance, state: 'void', use: usageOf(account) }),
  )
  const listed = new Set([...list.users, ...list.void].map(({ account }) => account))
  const ending = reported.filter(({ account, isSigned }) => isSigned === true && !listed.has(account))
  const guests = [
    ...inFile.map((use) => guestOf(use, 'in-file')),
    ...[...signed, ...voided].filter((guest) => !isInFile(guest)),
    ...ending.map((use) => guestOf(use, 'ending')),
  ]
  const declined = (list.declined ?? []).filter(({ right }) => right === 'use')
  // The agent's configuration file may identify a user by account id.
  const hasDeclined = (name: string) => declined.some(({ login, accountId }) => [login, accountId].includes(name))
  return guests.map((guest) => (hasDeclined(guest.account) ? { ...guest, hasDeclined: true } : guest))
}

function guestOf(use: CloudUser, state: GuestState): CloudGuest {
  return { account: use.account, allowance: use.allowance, state, use }
}
