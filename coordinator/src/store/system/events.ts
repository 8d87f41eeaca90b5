import type { Event, EventType } from '@muster/protocol/wire/coordinator/events.ts'
import type { Selectable } from 'kysely'
import { wireTime } from '../../wire-time.ts'
import type { Db } from '../query.ts'
import type { EventsTable } from '../schema/tables.ts'
import { countUp } from './counters.ts'

/** An event about to be written; `accountId` is who may read it. */
export interface NewEvent {
  readonly accountId: string
  readonly at: number
  readonly type: EventType
  readonly subject: string
  readonly actor: string
  readonly data?: Readonly<Record<string, unknown>>
}

/** Events retained per account, so that the log cannot fill the disk. */
export const MAX_EVENTS_PER_ACCOUNT = 100_000

/** Maximum accounts per insert statement. */
const BATCH = 500

/** The append-only log. Clients see the events of one account, numbered from 1 without gaps. */
export interface EventStore {
  /** @returns its sequence */
  append(event: NewEvent): Promise<number>
  /** Writes the same event for several accounts, each of them once. */
  appendFor(accountIds: readonly string[], event: Omit<NewEvent, 'accountId'>): Promise<void>
  /** The account's events above a sequence, oldest first. */
  after(accountId: string, sequence: number, limit: number): Promise<readonly Event[]>
  /** Returns the account's latest sequence number. Events up to `prunedThrough` have been deleted. */
  bounds(accountId: string): Promise<{ readonly latest: number; readonly prunedThrough: number }>
  /** Deletes what is older than `before` (epoch ms). @returns how many */
  prune(before: number): Promise<number>
}

/**
 * Creates the event log's queries.
 *
 * @param appended - called with the account of each event that this transaction writes
 */
export function createEventStore(db: Db, appended: (accountId: string) => void): EventStore {
  /** @returns the position of the event in the log of each account */
  async function write(ids: readonly string[], event: Omit<NewEvent, 'accountId'>) {
    // The row of the log's counter is locked until the commit, so events become visible in their order.
    const last = (await countUp(db, ['events'], ids.length)).get('events') ?? 0
    const counted = await countUp(db, ids.map(counterOf), 1)
    const positions = new Map(ids.map((id) => [id, counted.get(counterOf(id)) ?? 0]))
    const { at, type, subject, actor, data = {} } = event
    const same = { at, type, subject, actor, data: JSON.stringify(data) }
    const rows = ids.map((id, index) => ({
      sequence: last - ids.length + 1 + index,
      position: positions.get(id) ?? 0,
      account_id: id,
      ...same,
    }))
    await db.insertInto('events').values(rows).execute()
    for (const { account_id, position } of rows) {
      const dropped = position - MAX_EVENTS_PER_ACCOUNT
      if (dropped > 0) {
        await db.deleteFrom('events').where('account_id', '=', account_id).where('position', '<=', dropped).execute()
      }
      appended(account_id)
    }
    return positions
  }

  return {
    async append({ accountId, ...event }) {
      return (await write([accountId], event)).get(accountId) ?? 0
    },
    async appendFor(accountIds, event) {
      const ids = [...new Set(accountIds)]
      for (let from = 0; from < ids.length; from += BATCH) await write(ids.slice(from, from + BATCH), event)
    },
    async after(accountId, sequence, limit) {
      const rows = await db
        .selectFrom('events')
        .selectAll()
        .where('account_id', '=', accountId)
        .where('position', '>', sequence)
        .orderBy('position')
        .limit(limit)
        .execute()
      return rows.map(toEvent)
    },
    async bounds(accountId) {
      const counter = await db
        .selectFrom('counters')
        .select('value')
        .where('name', '=', counterOf(accountId))
        .executeTakeFirst()
      const latest = counter?.value ?? 0
      const first = await db
        .selectFrom('events')
        .select('position')
        .where('account_id', '=', accountId)
        .orderBy('position')
        .limit(1)
        .executeTakeFirst()
      return { latest, prunedThrough: first === undefined ? latest : first.position - 1 }
    },
    async prune(before) {
      const last = await db
        .selectFrom('events')
        .select((eb) => eb.fn.max('sequence').as('sequence'))
        .where('at', '<', before)
        .executeTakeFirst()
      const through = last?.sequence
      if (through === undefined || through === null) return 0
      const removed = await db.deleteFrom('events').where('sequence', '<=', through).executeTakeFirst()
      return Number(removed.numDeletedRows)
    },
  }
}

/** Name of the counter of an account's events. */
function counterOf(accountId: string): string {
  return `events:${accountId}`
}

function toEvent(row: Selectable<EventsTable>): Event {
  return { sequence: row.position, at: wireTime(row.at), subject: row.subject, actor: row.actor, ...decodeEvent(row) }
}

/** The events that Muster 0.4.0 logged for machines that were joined by hand. */
const RETIRED_TYPES = ['machine-authorized', 'member-revoked']

/** Reads an event's type and data. A retired type becomes a change of its cluster, and is kept as `data.change`. */
export function decodeEvent(row: Pick<Selectable<EventsTable>, 'type' | 'data'>): Pick<Event, 'type' | 'data'> {
  const data = JSON.parse(row.data)
  if (RETIRED_TYPES.includes(row.type)) return { type: 'cluster-changed', data: { ...data, change: row.type } }
  return { type: row.type as EventType, data }
}
