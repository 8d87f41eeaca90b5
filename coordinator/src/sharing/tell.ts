import type { Right } from '@muster/protocol/wire/sharing.ts'
import type { NewEvent } from '../store/events.ts'
import type { Transaction } from '../store/store.ts'
import { accountsOf } from './audience.ts'
import type { Thing } from './kind.ts'

/** Writes an event about a thing into the log of each account that sees it at this moment, and of no other. */
export async function tellOfThing(
  tx: Transaction,
  { id, ownerId }: Thing,
  event: Omit<NewEvent, 'accountId' | 'subject'>,
): Promise<void> {
  const shares = await tx.shares.of(id)
  const readers = await accountsOf(
    tx,
    shares.map(({ audience }) => audience),
    event.at,
  )
  await tx.events.appendFor([ownerId, ...readers], { ...event, subject: id })
}

/** A share that is new, different or over. */
interface ShareChange {
  readonly at: number
  readonly actor: string
  /** With whom, as shares have it, and by name. */
  readonly audience: string
  readonly with: string
  /** Null: it has ended. */
  readonly right: Right | null
}

/** Tells the owner of a thing, and those who have gained or lost something. */
export async function tellOfShare(
  tx: Transaction,
  { id, ownerId, name }: Thing,
  { at, actor, audience, ...change }: ShareChange,
): Promise<void> {
  const owner = (await tx.accounts.loginsOf([ownerId])).get(ownerId)
  await tx.events.appendFor([ownerId, ...(await accountsOf(tx, [audience], at))], {
    at,
    type: 'share-changed',
    subject: id,
    actor,
    data: { name, owner, ...change },
  })
}
