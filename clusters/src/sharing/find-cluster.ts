import { findEntry } from '@muster/contexts/context/find-entry.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { CallOptions } from '@muster/protocol/api/requester.ts'
import type { Cluster } from '@muster/protocol/wire/clusters/clusters.ts'

/**
 * Finds a cluster by name: the account's own if no owner is given, otherwise a shared one or one in the market. Returns
 * undefined if there is none.
 */
export async function findCluster(
  api: ApiClient,
  { owner, name }: { readonly owner: string | undefined; readonly name: string },
  options: CallOptions,
): Promise<Cluster | undefined> {
  const { items } = await api.clusters.list({ name, ...(owner === undefined ? {} : { owner }), ...options })
  const [found] = items
  if (found !== undefined) {
    // Someone else's cluster is verified against other keys, so only the user's own words can make it one.
    const { owner: _owner, right: _right, through: _through, isAdministered: _isAdministered, ...own } = found
    return owner === undefined ? own : { ...found, ...(found.owner === undefined ? {} : { owner }) }
  }
  if (owner === undefined) return undefined
  const entry = await findEntry(api, { owner, name, kind: 'cluster' }, options)
  return entry === undefined ? undefined : (await api.clusters.get(entry.id, options)).value
}
