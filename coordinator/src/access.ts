import { RIGHTS, type Right } from '@muster/protocol/wire/accounts/sharing.ts'
import { GROUP_PROOF_MS } from './store/accounts/provider-groups.ts'

/** The account that makes a request, and the time of the request. */
export interface Caller {
  readonly accountId: string
  /** Epoch ms. */
  readonly requestedAt: number
}

/** A caller with the groups through which it can receive shares. */
export interface Person extends Caller {
  readonly groups: readonly Membership[]
}

/** Membership in one group. */
export interface Membership {
  readonly group: string
  /** When an identity provider last asserted the membership; absent for groups created in Muster. */
  readonly provenAt?: number
}

/** The resources that an account can access. Store queries take this as a filter and return nothing outside it. */
export interface Access {
  /** The account whose own resources are included. */
  readonly owner: string
  /** Account and group ids whose incoming shares are included; empty for own resources only. */
  readonly audiences: readonly string[]
  /** Only shares that grant one of these rights count. */
  readonly rights: readonly Right[]
}

/** The permission that an action requires. `manage` (rename, share, delete) is reserved for the owner. */
export type Permission = Right | 'manage'

/**
 * Computes what an account can access with a permission. This is the only place that makes that decision. Quotas and
 * unique names are checked elsewhere, against the resource's owner.
 */
export function decideAccess({ accountId, requestedAt, groups }: Person, permission: Permission): Access {
  if (permission === 'manage') return accessOf(accountId)
  const counting = groups.filter(({ provenAt = requestedAt }) => requestedAt - provenAt <= GROUP_PROOF_MS)
  const audiences = [accountId, ...counting.map(({ group }) => group)]
  return { owner: accountId, audiences, rights: RIGHTS.slice(RIGHTS.indexOf(permission)) }
}

/** Access to the account's own resources only. */
export function accessOf(accountId: string): Access {
  return { owner: accountId, audiences: [], rights: [] }
}
