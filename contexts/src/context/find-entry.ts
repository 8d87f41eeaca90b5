import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { CallOptions } from '@muster/protocol/api/requester.ts'
import { isCluster, type MarketEntry, type MarketEntryDetails } from '@muster/protocol/wire/contexts/market.ts'

/** Identifies a market entry by name. */
export interface EntryName {
  /** Defaults to the current account. */
  readonly owner?: string | undefined
  readonly name: string
  /** @default either kind; the context if both exist */
  readonly kind?: 'context' | 'cluster'
}

/** Finds the market entry `OWNER/NAME`. Returns undefined if it does not exist. */
export async function findEntry(
  api: ApiClient,
  { owner, name, kind }: EntryName,
  { signal }: CallOptions,
): Promise<MarketEntry | undefined> {
  const login = owner ?? (await api.accounts.session({ signal })).account.login
  const { items } = await api.market.list({ owner: login, name, signal })
  const [context, cluster] = [items.find((entry) => !isCluster(entry)), items.find(isCluster)]
  if (kind !== undefined) return kind === 'cluster' ? cluster : context
  return context ?? cluster
}

/** Returns the market entry for one of the account's own contexts or clusters, or undefined if it is not listed. */
export async function readOwnEntry(
  api: ApiClient,
  { id, name }: Pick<MarketEntry, 'id' | 'name'>,
  options: CallOptions,
): Promise<MarketEntryDetails | undefined> {
  const found = await findEntry(api, { name, kind: isCluster({ id }) ? 'cluster' : 'context' }, options)
  return found?.id === id ? await api.market.get(id, options) : undefined
}
