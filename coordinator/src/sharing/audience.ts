import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { Caller } from '../access.ts'
import { GROUP_PROOF_MS, type ProviderGroup } from '../store/accounts/provider-groups.ts'
import type { Repositories } from '../store/repositories.ts'

/** A user or group that a resource can be shared with. */
export interface FoundAudience {
  readonly id: string
  readonly isGroup: boolean
}

/**
 * Resolves a login, a group (`OWNER/NAME`) or an identity provider's group (`PROVIDER:NAME`). Only groups that the
 * caller belongs to are found.
 *
 * @returns undefined if there is no match
 */
export async function findAudience(
  read: Repositories,
  caller: Caller,
  name: string,
): Promise<FoundAudience | undefined> {
  if (name.includes(':')) {
    const proven = await read.providerGroups.of(caller.accountId, caller.requestedAt - GROUP_PROOF_MS)
    return proven.some((group) => provenName(group) === name) ? { id: name, isGroup: true } : undefined
  }
  const [first = '', group] = name.split('/')
  const found =
    group === undefined ? await read.accounts.byLogin(first) : await read.groups.byName(caller.accountId, first, group)
  return found === undefined ? undefined : { id: found.id, isGroup: group !== undefined }
}

/** Formats a provider's group as `PROVIDER:NAME`. */
export function provenName({ provider, name }: ProviderGroup): string {
  return `${provider}:${name}`
}

/** Returns the names of users and groups by audience id. Deleted ones are omitted. */
export async function nameAudiences(
  read: Repositories,
  audiences: readonly string[],
): Promise<ReadonlyMap<string, string>> {
  const people = await read.accounts.loginsOf(audiences.filter((id) => id.startsWith('acc_')))
  const groups = await read.groups.namesOf(audiences.filter((id) => id.startsWith('grp_')))
  const proven = audiences.filter((id) => id.includes(':'))
  return new Map([
    ...people,
    ...groups.map((group) => [group.id, referenceOf(group)] as const),
    ...proven.map((name) => [name, name] as const),
  ])
}

/** Expands audiences to account ids: users, and the members of groups. @param now - epoch ms */
export async function accountsOf(
  read: Repositories,
  audiences: readonly string[],
  now: number,
): Promise<readonly string[]> {
  const people = audiences.filter((id) => id.startsWith('acc_'))
  const members = await read.groups.accountsIn(audiences.filter((id) => id.startsWith('grp_')))
  const proven = audiences.filter((id) => id.includes(':'))
  return [...new Set([...people, ...members, ...(await read.groups.provenIn(proven, now - GROUP_PROOF_MS))])]
}
