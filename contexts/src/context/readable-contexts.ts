import { ApiError } from '@muster/protocol/api/api-error.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { CallOptions } from '@muster/protocol/api/requester.ts'
import type { Context } from '@muster/protocol/wire/contexts.ts'

/** Contexts that are looked up for one list: each is a request. */
const MOST_CONTEXTS = 50

/** The contexts with these ids, such as those of machines; without those that the account or its token may not read. */
export async function readableContexts(
  api: ApiClient,
  ids: readonly string[],
  options: CallOptions,
): Promise<readonly Context[]> {
  const wanted = [...new Set(ids)].slice(0, MOST_CONTEXTS)
  const found = await Promise.all(wanted.map((id) => readableContext(api, id, options)))
  return found.filter((context) => context !== undefined)
}

/** Undefined for one that is gone, or that the account or its token may not read. */
export async function readableContext(api: ApiClient, id: string, options: CallOptions): Promise<Context | undefined> {
  return (await orNone(api.contexts.get(id, options)))?.value
}

/** What the account or its token may not read is not there for it. */
export async function orNone<T>(answer: Promise<T>): Promise<T | undefined> {
  try {
    return await answer
  } catch (error) {
    if (error instanceof ApiError && (error.code === 'not-found' || error.code === 'scope-missing')) return undefined
    throw error
  }
}
