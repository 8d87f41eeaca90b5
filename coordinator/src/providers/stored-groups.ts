import type { Repositories } from '../store/repositories.ts'
import type { ProviderConfig } from './config.ts'

/** Maximum provider groups stored per user. */
export const MAX_STORED_GROUPS = 5000

/** Selects the groups to store. Above the limit, groups that grant rights here come first. */
export async function groupsToStore(
  tx: Pick<Repositories, 'shares'>,
  { name, operatorGroups }: Pick<ProviderConfig, 'name' | 'operatorGroups'>,
  groups: readonly string[],
): Promise<readonly string[]> {
  if (groups.length <= MAX_STORED_GROUPS) return groups
  const shared = (await tx.shares.audiencesOf(name)).map((audience) => audience.slice(name.length + 1))
  const counting = new Set([...operatorGroups, ...shared])
  const [first, others] = [
    groups.filter((group) => counting.has(group)),
    groups.filter((group) => !counting.has(group)),
  ]
  return [...first, ...others].slice(0, MAX_STORED_GROUPS)
}
