import type { MailboxMessage } from '@muster/protocol/wire/machines/pairings.ts'
import { sql } from 'kysely'
import type { Db } from '../query.ts'

/** The two ends of a mailbox. */
export type Sender = 'agent' | 'claimant'

/** Which messages to read. */
export interface MailboxSlice {
  readonly pairingId: string
  readonly claimId: string
  readonly sender: Sender
  /** Messages with a sequence above this. */
  readonly after: number
}

/** One message without its body. */
export interface MessageSize {
  readonly sequence: number
  readonly bytes: number
}

/** Messages between an agent and its claimant, which only they can read. */
export function createMailboxStore(db: Db) {
  return {
    async insert(pairingId: string, message: MailboxMessage, sender: Sender): Promise<void> {
      const { sequence, claimId, body } = message
      await db
        .insertInto('mailbox_messages')
        .values({ pairing_id: pairingId, sequence, claim_id: claimId, sender, body })
        .execute()
    },
    /** Sizes of the first messages, at most `limit`. */
    sizes: (slice: MailboxSlice, limit: number): Promise<readonly MessageSize[]> =>
      messagesOf(db, slice)
        .select(['sequence', sql<number>`octet_length(body)`.as('bytes')])
        .limit(limit)
        .execute(),
    /** Messages up to a sequence. */
    read: (slice: MailboxSlice, through: number): Promise<readonly MailboxMessage[]> =>
      messagesOf(db, slice)
        .select(['sequence', 'claim_id as claimId', 'body'])
        .where('sequence', '<=', through)
        .execute(),
    async clear(pairingId: string): Promise<void> {
      await db.deleteFrom('mailbox_messages').where('pairing_id', '=', pairingId).execute()
    },
  }
}

function messagesOf(db: Db, { pairingId, claimId, sender, after }: MailboxSlice) {
  return db
    .selectFrom('mailbox_messages')
    .where('pairing_id', '=', pairingId)
    .where('claim_id', '=', claimId)
    .where('sender', '=', sender)
    .where('sequence', '>', after)
    .orderBy('sequence')
}
