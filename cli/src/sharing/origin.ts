import { quoteForDisplay } from '@muster/contexts/bootstrap/shell-quote.ts'
import { orNone } from '@muster/contexts/context/readable-contexts.ts'
import { isBehind, originNotices } from '@muster/contexts/market/notices.ts'
import type { CallOptions } from '@muster/protocol/api/requester.ts'
import type { Origin } from '@muster/protocol/wire/contexts/contexts.ts'
import type { CliDeps } from '../deps.ts'

/** The API for reading the origin of a cloned resource. */
interface CopiesApi {
  origin(id: string, options?: CallOptions): Promise<Origin | undefined>
}

/** Returns a resource's origin, or undefined if it is not a copy or belongs to another user. */
export async function readOrigin(
  deps: CliDeps,
  copies: CopiesApi,
  { id, owner }: { readonly id: string; readonly owner?: string },
): Promise<Origin | undefined> {
  return owner === undefined ? await orNone(copies.origin(id, { signal: deps.signal })) : undefined
}

/** Formats the original's name and version, any newer version, and any notices. */
export function formatOrigin(origin: Origin): string {
  const { name, version, latest } = origin
  const updates = isBehind(origin) ? [`version ${latest} is available`] : []
  return [`${name}@${version}`, ...updates, ...originNotices(origin)].join('; ')
}

/** Returns the command that shows how the original has changed since it was copied. */
export function diffCommand(noun: 'context' | 'cluster', { name, version }: Origin): string {
  return `muster ${noun} diff ${quoteForDisplay(`${name}@${version}`)} ${quoteForDisplay(name)}`
}
