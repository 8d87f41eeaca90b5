import { Secret } from '@muster/protocol/secret.ts'
import type { ChannelKind } from '@muster/protocol/wire/accounts/notifications.ts'
import type { Message } from '../../notifications/message.ts'
import type { TrackedAlert } from '../../notifications/track-alerts.ts'
import type { Db } from '../query.ts'
import type { NotificationChannelsTable } from '../schema/tables.ts'

/** The outcome of one delivery. */
export interface Attempt {
  readonly at: number
  /** Absent if it succeeded. */
  readonly error?: string
}

/** The part of a channel that changes. Times are epoch milliseconds. */
interface ChannelState {
  readonly isConfirmed: boolean
  /** A webhook's URL and signing secret. If it is set, `target` is only the URL's origin. */
  readonly encrypted?: string
  /** The latest confirmation code of an email address. */
  readonly code?: { readonly hash: string; readonly expiresAt: number } | undefined
  readonly tracked: readonly TrackedAlert[]
  /** The undelivered message. There is at most one, which keeps messages in order and bounds the backlog. */
  readonly outbox?: { readonly message: Message; readonly attempts: number; readonly dueAt: number } | undefined
  /** When a message last entered the outbox. */
  readonly queuedAt?: number
  readonly lastAttempt?: Attempt
  /** When a message last ran out of attempts. */
  readonly droppedAt?: number | undefined
}

/** A destination for an account's notifications. */
export interface StoredChannel extends ChannelState {
  readonly id: string
  readonly accountId: string
  readonly kind: ChannelKind
  /** The email address or the URL. */
  readonly target: Secret
  readonly signingSecret: Secret | undefined
  readonly createdAt: number
}

/** Queries for notification channels. */
export function createNotificationChannelStore(db: Db) {
  const all = () => db.selectFrom('notification_channels')
  const active = () => all().innerJoin('accounts', 'accounts.id', 'account_id').where('suspended_at', 'is', null)
  return {
    async insert(channel: StoredChannel): Promise<void> {
      await db.insertInto('notification_channels').values(toRow(channel)).execute()
    },
    async update(channel: StoredChannel): Promise<void> {
      const { id, target, signing_secret, state, due_at } = toRow(channel)
      await db
        .updateTable('notification_channels')
        .set({ target, signing_secret, state, due_at })
        .where('id', '=', id)
        .execute()
    },
    async remove(id: string): Promise<void> {
      await db.deleteFrom('notification_channels').where('id', '=', id).execute()
    },
    async byId(id: string): Promise<StoredChannel | undefined> {
      const row = await all().selectAll().where('id', '=', id).executeTakeFirst()
      return row && fromRow(row)
    },
    /** Oldest first. */
    async ofAccount(accountId: string): Promise<readonly StoredChannel[]> {
      return (await all().selectAll().where('account_id', '=', accountId).orderBy('id').execute()).map(fromRow)
    },
    /** The channels of all accounts. */
    async list(): Promise<readonly StoredChannel[]> {
      return (await all().selectAll().execute()).map(fromRow)
    },
    /** Returns the ids of the accounts that have a channel and are not suspended. */
    async activeAccounts(): Promise<readonly string[]> {
      return (await active().select('account_id').distinct().execute()).map((row) => row.account_id)
    },
    /** Returns the ids of those accounts' channels whose message is due, longest waiting first. */
    async due(now: number, limit: number): Promise<readonly string[]> {
      const query = active().select('notification_channels.id').where('due_at', '<=', now)
      return (await query.orderBy('due_at').limit(limit).execute()).map(({ id }) => id)
    },
  }
}

function toRow(channel: StoredChannel): NotificationChannelsTable {
  const { id, accountId, kind, target, signingSecret, createdAt, ...state } = channel
  return {
    id,
    account_id: accountId,
    kind,
    target: target.reveal(),
    signing_secret: signingSecret?.reveal() ?? null,
    created_at: createdAt,
    state: JSON.stringify(state),
    due_at: state.outbox?.dueAt ?? null,
  }
}

function fromRow(row: NotificationChannelsTable): StoredChannel {
  return {
    ...(JSON.parse(row.state) as ChannelState),
    id: row.id,
    accountId: row.account_id,
    kind: row.kind,
    target: new Secret(row.target),
    signingSecret: row.signing_secret === null ? undefined : new Secret(row.signing_secret),
    createdAt: row.created_at,
  }
}
