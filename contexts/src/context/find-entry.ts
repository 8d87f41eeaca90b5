import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { CallOptions } from '@muster/protocol/api/requester.ts'
import { isCluster, type MarketEntry, type MarketEntryDetails } from '@muster/protocol/wire/market.ts'

/** An entry by its name. */
export interface WantedEntry {
  /** Left out for the account itself. */
  readonly owner?: string | undefined
  readonly name: string
  /** @default either; a context when there are both */
  readonly kind?: 'context' | 'cluster'
}

/** The entry `OWNER/NAME` of the market; undefined when there is none. */
export async function findEntry(
  api: ApiClient,
  { owner, name, kind }: WantedEntry,
  { signal }: CallOptions,
): Promise<MarketEntry | undefined> {
  const login = owner ?? (await api.accounts.session({ signal })).account.login
  const { items } = await api.market.list({ owner: login, name, signal })
  const [context, cluster] = [items.find((entry) => !isCluster(entry)), items.find(isCluster)]
  if (kind !== undefined) return kind === 'cluster' ? cluster : context
  return context ?? cluster
}

/** The entry of an own context or cluster; undefined when it is not in the market. */
export async function readOwnEntry(
  api: ApiClient,
  { id, name }: Pick<MarketEntry, 'id' | 'name'>,
  options: CallOptions,
): Promise<MarketEntryDetails | undefined> {
  const found = await findEntry(api, { name, kind: isCluster({ id }) ? 'cluster' : 'context' }, options)
  return found?.id === id ? await api.market.get(id, options) : undefined
}
