import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { CallOptions } from '@muster/protocol/api/requester.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'
import type { ContextNotice } from '@muster/protocol/wire/market.ts'
import { orNone } from '../context/readable-contexts.ts'

/** What there is to say about the contexts that a definition names; nothing for a token that may not read them. */
export async function contextNotices(
  { market }: Pick<ApiClient, 'market'>,
  { services }: Pick<ClusterDefinition, 'services'>,
  options: CallOptions,
): Promise<readonly ContextNotice[]> {
  const contexts = [...new Set(services.flatMap(({ context }) => context ?? []))]
  return contexts.length === 0 ? [] : ((await orNone(market.notices(contexts, options))) ?? [])
}
