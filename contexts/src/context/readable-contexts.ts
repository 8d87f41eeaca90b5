import { ApiError } from '@muster/protocol/api/api-error.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { CallOptions } from '@muster/protocol/api/requester.ts'
import type { Context } from '@muster/protocol/wire/contexts/contexts.ts'

/** Maximum number of contexts to fetch for one list. Each costs a request. */
const MAX_CONTEXTS = 50

/** Fetches contexts by ID, skipping those that the account or its token cannot read. */
export async function readableContexts(
  api: ApiClient,
  ids: readonly string[],
  options: CallOptions,
): Promise<readonly Context[]> {
  const unique = [...new Set(ids)].slice(0, MAX_CONTEXTS)
  const found = await Promise.all(unique.map((id) => readableContext(api, id, options)))
  return found.filter((context) => context !== undefined)
}

/** Fetches a context. Returns undefined if it was deleted or the account or its token cannot read it. */
export async function readableContext(api: ApiClient, id: string, options: CallOptions): Promise<Context | undefined> {
  return (await orNone(api.contexts.get(id, options)))?.value
}

/** Turns "not found" and "missing scope" errors into undefined. */
export async function orNone<T>(response: Promise<T>): Promise<T | undefined> {
  try {
    return await response
  } catch (error) {
    if (error instanceof ApiError && (error.code === 'not-found' || error.code === 'scope-missing')) return undefined
    throw error
  }
}
