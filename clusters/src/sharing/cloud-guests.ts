import type { CloudUsers } from '@muster/protocol/orders/cloud-users.ts'
import type { Cloud } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import type { CloudAllowance, CloudCatalog, CloudUser } from '@muster/protocol/wire/clusters/clouds.ts'
import { whyUncountable } from '../planning/countable-flavors.ts'
import { formatAllowance } from '../planning/format-catalog.ts'

/**
 * The status of a guest's access to a cloud.
 *
 * - `open`: active
 * - `in-file`: granted in the agent's configuration file, and only changeable there
 * - `waiting`: the agent has not yet received the grant or its new limits
 * - `ending`: the agent has not yet received the revocation
 * - `void`: on an access list that is no longer valid
 * - `former`: revoked, but machines are left
 */
export type GuestState = 'open' | 'in-file' | 'waiting' | 'ending' | 'void' | 'former'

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
  const reported = (report?.users ?? []).filter(({ isFormer }) => isFormer !== true)
  const former = (report?.users ?? []).filter(({ isFormer }) => isFormer === true).map((use) => guestOf(use, 'former'))
  if (list === undefined) {
    const stateOf = ({ isSigned }: CloudUser) => (owner === undefined && isSigned !== true ? 'in-file' : 'open')
    return [...reported.map((use) => guestOf(use, stateOf(use))), ...former]
  }
  const inFile = reported.filter(({ isSigned }) => isSigned !== true)
  const isInFile = ({ account }: { readonly account: string }) => inFile.some((user) => user.account === account)
  const usageOf = (account: string) => report?.users?.find((user) => user.account === account)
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
    ...former.filter(({ account }) => !listed.has(account)),
  ]
  const { declined = [] } = list
  // The agent's configuration file may identify a user by account id.
  const hasDeclined = (name: string) => declined.some(({ login, accountId }) => [login, accountId].includes(name))
  return guests.map((guest) => (hasDeclined(guest.account) ? { ...guest, hasDeclined: true } : guest))
}

function guestOf(use: CloudUser, state: GuestState): CloudGuest {
  return { account: use.account, allowance: use.allowance, state, use }
}

/** The part of a catalog that guests may see and use. */
export function catalogForGuests(catalog: CloudCatalog): CloudCatalog {
  return { ...catalog, images: catalog.images.filter(({ isOwnerOnly }) => isOwnerOnly !== true) }
}

/** Why a cloud's agent refuses all guests, with the next step for its owner or for a guest. Undefined if it does not. */
export function formatGuestRefusal({ report, owner }: Pick<Cloud, 'report' | 'owner'>): string | undefined {
  const notice = report?.guestNotice
  if (notice === undefined) return undefined
  return `${notice.message} ${owner === undefined ? notice.hint : `Ask ${owner} to change the agent's configuration.`}`
}

/**
 * What a cloud's owner should know before sharing it with these limits: why the guest could launch nothing. Each
 * warning includes the next step.
 *
 * @param catalog - undefined if the agent has not reported one
 */
export function shareWarnings(
  cloud: Pick<Cloud, 'report'>,
  catalog: CloudCatalog | undefined,
  { moneyPerMonth }: Pick<CloudAllowance, 'moneyPerMonth'>,
): readonly string[] {
  const refusal = formatGuestRefusal(cloud)
  const warnings = refusal === undefined ? [] : [refusal]
  if (catalog === undefined) return warnings
  const unpriced = catalog.flavors.filter((flavor) => whyUncountable({ moneyPerMonth }, flavor, '') !== undefined)
  if (moneyPerMonth !== undefined && unpriced.length > 0) {
    const { currency } = moneyPerMonth
    const effect =
      unpriced.length === catalog.flavors.length
        ? `This cloud has no prices in ${currency}, so nothing can launch under a spending limit.`
        : `Flavors without a price in ${currency} cannot launch under a spending limit: ${unpriced.length} of ${catalog.flavors.length}, such as ${unpriced[0]?.name}.`
    warnings.push(
      `${effect} Set "prices" and "currency" in the agent's config file, or limit machines or CPUs instead.`,
    )
  }
  if (catalogForGuests(catalog).images.length === 0) {
    warnings.push(
      `Guests can use none of this cloud's images, because all are private. Set "default_image" or "guest_images" in the agent's config file.`,
    )
  }
  return warnings
}
