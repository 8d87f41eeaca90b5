import { shellWord } from '@muster/contexts/bootstrap/shell-quote.ts'
import { orNone } from '@muster/contexts/context/readable-contexts.ts'
import { isBehind, originNotices } from '@muster/contexts/market/origin-words.ts'
import type { CallOptions } from '@muster/protocol/api/requester.ts'
import type { Origin } from '@muster/protocol/wire/contexts.ts'
import type { CliWorld } from './world.ts'

/** The part of the API for one kind of things that can be copied. */
interface CopiesApi {
  origin(id: string, options?: CallOptions): Promise<Origin | undefined>
}

/** Where something of one's own was copied from; undefined when it is no copy, or somebody else's. */
export async function readOrigin(
  world: CliWorld,
  copies: CopiesApi,
  { id, owner }: { readonly id: string; readonly owner?: string },
): Promise<Origin | undefined> {
  return owner === undefined ? await orNone(copies.origin(id, { signal: world.signal })) : undefined
}

/** Name and version of the original, whether there is a newer one, and what there is to say about it. */
export function originWords(origin: Origin): string {
  const { name, version, latest } = origin
  const news = isBehind(origin) ? [`version ${latest} is new there`] : []
  return [`${name}@${version}`, ...news, ...originNotices(origin)].join('; ')
}

/** The command that shows what came since a copy was made. */
export function newsCommand(noun: 'context' | 'cluster', { name, version }: Origin): string {
  return `muster ${noun} diff ${shellWord(`${name}@${version}`)} ${shellWord(name)}`
}
