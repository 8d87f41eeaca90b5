import type { SharesApi } from '@muster/protocol/api/shares-api.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import type { ContextFormat } from '@muster/protocol/wire/contexts.ts'
import { includesRight, type Right, referenceOf } from '@muster/protocol/wire/sharing.ts'
import { timeAgo } from './age.ts'
import { CliError } from './cli-error.ts'
import { formatTable } from './table.ts'
import type { CliWorld } from './world.ts'

/** What somebody may do, as the end of "she may …". */
export const RIGHT_WORDS: Readonly<Record<Right, string>> = {
  read: 'see it',
  use: 'use it',
  edit: 'publish new versions',
  own: 'take it over',
}

/** Something that can be shared. */
export interface Shareable {
  readonly id: string
  readonly name: string
  readonly owner?: string
  /** Of a context: a sealed one needs its passphrase, too. */
  readonly latest?: { readonly format: ContextFormat }
  readonly right?: Right
}

/** @throws {CliError} not-allowed */
export function requireRight(thing: Omit<Shareable, 'id'>, right: Right): void {
  if (includesRight(thing.right, right)) return
  throw new CliError('not-allowed', `You may not ${RIGHT_WORDS[right].replace(/ it$/, '')} ${referenceOf(thing)}`, {
    hint: `Ask ${thing.owner ?? 'its owner'} for more. You can make your own copy of a context or cluster.`,
  })
}

/** Shows with whom a thing is shared. */
export async function printShares(world: CliWorld, api: SharesApi, thing: Shareable): Promise<void> {
  const shares = await api.list(thing.id, { signal: world.signal })
  const rows = shares.map((share) => [share.with, RIGHT_WORDS[share.right], timeAgo(world, share.sharedAt)])
  const none = `${printable(thing.name)} is shared with nobody.`
  world.terminal.print(shares.length === 0 ? none : formatTable(world.terminal, ['WITH', 'MAY', 'SINCE'], rows))
  world.terminal.printJson({ shares })
}
