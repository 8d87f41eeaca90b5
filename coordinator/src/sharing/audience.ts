import { referenceOf } from '@muster/protocol/wire/sharing.ts'
import type { Asker } from '../access.ts'
import { GROUP_PROOF_MS, type ProviderGroup } from '../store/provider-groups.ts'
import type { Repositories } from '../store/repositories.ts'

/** With whom a thing can be shared, as shares have it. */
export interface FoundAudience {
  readonly id: string
  readonly isGroup: boolean
}

/**
 * Finds a person by her sign-in name, a group `OWNER/NAME`, or one of an identity provider, `PROVIDER:NAME`. Groups in which the
 * account is not are unknown to it.
 *
 * @returns undefined when there is none
 */
export async function findAudience(read: Repositories, asker: Asker, name: string): Promise<FoundAudience | undefined> {
  if (name.includes(':')) {
    const proven = await read.providerGroups.of(asker.accountId, asker.askedAt - GROUP_PROOF_MS)
    return proven.some((group) => provenName(group) === name) ? { id: name, isGroup: true } : undefined
  }
  const [first = '', group] = name.split('/')
  const found =
    group === undefined ? await read.accounts.byLogin(first) : await read.groups.byName(asker.accountId, first, group)
  return found === undefined ? undefined : { id: found.id, isGroup: group !== undefined }
}

/** A group of a provider as people and shares name it. */
export function provenName({ provider, name }: ProviderGroup): string {
  return `${provider}:${name}`
}

/** Names of people and groups, by what shares have; those that are gone are left out. */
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

/** Accounts behind these audiences: people, and members of groups. @param now - epoch ms */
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
