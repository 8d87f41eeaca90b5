import type { ApiClient } from '@muster/protocol/api/client.ts'
import { allItems } from '@muster/protocol/api/paging.ts'
import type { CallOptions } from '@muster/protocol/api/requester.ts'
import type { Context } from '@muster/protocol/wire/contexts/contexts.ts'
import { findEntry } from './find-entry.ts'
import { orNone, readableContexts } from './readable-contexts.ts'

/** A reference to a context in commands and definitions: `NAME` or `OWNER/NAME`, optionally with `@VERSION`. */
export interface ContextName {
  /** Undefined for the current account. */
  readonly owner: string | undefined
  readonly name: string
  readonly version: number | undefined
}

/** Parses a context reference. Returns undefined if it is invalid. */
export function readContextName(text: string): ContextName | undefined {
  const [, owner, name, version] =
    /^(?:([a-z][a-z0-9._-]{1,39})\/)?([^@/]{1,100})(?:@([1-9]\d{0,6}))?$/.exec(text) ?? []
  if (name === undefined) return undefined
  return { owner, name, version: version === undefined ? undefined : Number(version) }
}

/**
 * Resolves a name to a context that is owned, shared, listed in the market, or withdrawn but still on one of the
 * account's machines. Without an owner, only the account's own contexts match, so that nobody can hijack a name by
 * sharing a context with the same one.
 */
export async function findContext(
  api: ApiClient,
  { owner, name }: Pick<ContextName, 'owner' | 'name'>,
  { signal }: CallOptions,
): Promise<Context | undefined> {
  const { items } = await api.contexts.list({ name, ...(owner === undefined ? {} : { owner }), signal })
  const found = items.find((context) => context.name === name)
  if (found !== undefined || owner === undefined) return found
  const entry = await findEntry(api, { owner, name, kind: 'context' }, { signal })
  if (entry !== undefined) return (await api.contexts.get(entry.id, { signal })).value
  return await findOnMachines(api, { owner, name }, { signal })
}

async function findOnMachines(
  api: ApiClient,
  { owner, name }: Pick<ContextName, 'owner' | 'name'>,
  { signal }: CallOptions,
): Promise<Context | undefined> {
  const machines = (await orNone(allItems((page) => api.machines.list(page), { signal }))) ?? []
  const used = machines.flatMap(({ status: { context } }) => (context?.name === name ? (context.id ?? []) : []))
  return (await readableContexts(api, used, { signal })).find((context) => context.owner === owner)
}
