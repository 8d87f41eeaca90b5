import type { Right } from '@muster/protocol/wire/accounts/sharing.ts'
import type { Transaction } from '../store/store.ts'
import type { NewEvent } from '../store/system/events.ts'
import { accountsOf } from './audience.ts'
import type { Resource } from './kind.ts'

/** Records an event for exactly the accounts that can currently see the resource. */
export async function emitResourceEvent(
  tx: Transaction,
  { id, ownerId }: Resource,
  event: Omit<NewEvent, 'accountId' | 'subject'>,
): Promise<void> {
  const shares = await tx.shares.of(id)
  const readers = await accountsOf(
    tx,
    shares.map(({ audience }) => audience),
    event.at,
  )
  const administrators = id.startsWith('clu_') ? await tx.clusters.administratorsOf(id) : []
  await tx.events.appendFor([...new Set([ownerId, ...readers, ...administrators])], { ...event, subject: id })
}

/** A share that was created, changed or ended. */
interface ShareChange {
  readonly at: number
  readonly actor: string
  /** The recipient's account or group id. */
  readonly audience: string
  readonly with: string
  /** Null if the share has ended. */
  readonly right: Right | null
}

/** Records a share event for the owner and for the users who gained or lost access. */
export async function emitShareEvent(
  tx: Transaction,
  { id, ownerId, name }: Resource,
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
