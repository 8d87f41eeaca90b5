import type { DeliveryState } from '@muster/protocol/wire/orders.ts'
import { sql } from 'kysely'
import { prepareQuery } from './prepared-query.ts'
import type { Db } from './query.ts'

/** Counted for each order, delivery and answer beside its text: many small ones fill a disk as well. */
export const ORDER_ROW_BYTES = 1024

/** A sealed message of an account for machines. */
export interface StoredOrder {
  readonly id: string
  readonly accountId: string
  readonly delivery: 'now' | 'later'
  readonly topic: string | null
  readonly createdAt: number
  /** When it expires for machines that have not taken it. */
  readonly expiresAt: number
  readonly body: string
}

/** Names the part of an order that is for one machine. */
export interface DeliveryKey {
  readonly orderId: string
  readonly machineId: string
}

/** How far an order is with one machine; past `endsAt` an open one has expired, whether that is written down or not. */
export interface StoredDelivery {
  readonly accountId: string
  readonly delivery: 'now' | 'later'
  readonly state: DeliveryState
  /** When it expires, while open; afterwards, when it is deleted. */
  readonly endsAt: number
  /** Of its answers. */
  readonly sizeBytes: number
  /** Number of the last answer; null while there may be more. */
  readonly lastNumber: number | null
  /** When its machine was last heard of. */
  readonly machineSeenAt: number
  readonly machineOwnerId: string
}

/** An order that a machine has not answered to the end. */
export interface OpenOrder {
  readonly orderId: string
  /** Of its sender. */
  readonly accountId: string
  readonly delivery: 'now' | 'later'
  readonly state: DeliveryState
  readonly endsAt: number
  /** Of its body. */
  readonly bytes: number
}

/** What may change of a delivery. */
export type DeliveryChange = Partial<Pick<StoredDelivery, 'state' | 'endsAt' | 'sizeBytes' | 'lastNumber'>>

/** One answer. */
export interface StoredAnswer {
  readonly number: number
  readonly body: string
}

/** One answer without its body. */
export interface AnswerSize {
  readonly number: number
  readonly bytes: number
}

/** The orders with their answers: one body for all machines of an order. */
export interface OrderStore {
  insert(order: StoredOrder, machineIds: readonly string[]): Promise<void>
  isOf(accountId: string, orderId: string): Promise<boolean>
  find(key: DeliveryKey): Promise<StoredDelivery | undefined>
  /** Open orders of a machine, oldest first. */
  openOf(machineId: string, now: number): Promise<readonly OpenOrder[]>
  /** Those of the machines that have so many open orders or more. */
  crowded(machineIds: readonly string[], now: number, most: number): Promise<readonly string[]>
  bodies(orderIds: readonly string[]): Promise<ReadonlyMap<string, string>>
  change(key: DeliveryKey, change: DeliveryChange): Promise<void>
  /** @returns false when there is an answer of this number */
  answer(key: DeliveryKey, answer: StoredAnswer): Promise<boolean>
  /** Sizes of the first answers above a number, at most `limit`. */
  answerSizes(key: DeliveryKey, after: number, limit: number): Promise<readonly AnswerSize[]>
  /** Answers above a number, up to another. */
  responses(key: DeliveryKey, after: number, through: number): Promise<readonly StoredAnswer[]>
  /** Bytes of an account's orders and answers. */
  storedBytes(accountId: string): Promise<number>
  /** Ends an order for all machines that have not taken it. @param keptUntil - when the rest of it is deleted */
  withdraw(orderId: string, keptUntil: number): Promise<void>
  /** The same for `later` orders of this topic, for these machines only. @returns their orders */
  supersede(topic: AccountTopic, machineIds: readonly string[], keptUntil: number): Promise<readonly string[]>
  /** Ends all orders of an account that a machine has not taken. @returns their orders */
  expireFrom(accountId: string, machineId: string, keptUntil: number): Promise<readonly string[]>
  /** Writes down what has expired by the clock. @returns their orders */
  expire(now: number, keptUntil: number): Promise<readonly string[]>
  /** Deletes the bodies that no machine needs any more. */
  releaseBodies(orderIds: readonly string[]): Promise<void>
  /** Deletes deliveries whose time is over, with their answers, and orders without deliveries. */
  deleteEnded(now: number): Promise<void>
}

/** What `later` orders of an account are about. */
export interface AccountTopic {
  readonly accountId: string
  readonly topic: string
}

const OPEN = ['waiting', 'taken'] as const

/** Creates the queries of the orders. */
export function createOrderStore(db: Db): OrderStore {
  return { ...createOrderQueries(db), ...createDeliveryQueries(db), ...createEndings(db) }
}

function createOrderQueries(
  db: Db,
): Pick<OrderStore, 'insert' | 'isOf' | 'openOf' | 'crowded' | 'bodies' | 'storedBytes'> {
  const openDeliveries = (now: number) =>
    db.selectFrom('order_deliveries').where('state', 'in', OPEN).where('ends_at', '>', now)
  const openOf = prepareQuery(db, (machineId: string, now: number) =>
    openDeliveries(now)
      .innerJoin('orders', 'orders.id', 'order_deliveries.order_id')
      .select([
        'orders.id as orderId',
        'account_id as accountId',
        'delivery',
        'state',
        'ends_at as endsAt',
        'orders.size_bytes as bytes',
      ])
      .where('machine_id', '=', machineId)
      .orderBy('orders.id'),
  )
  return {
    async insert({ id, accountId, delivery, topic, createdAt, expiresAt, body }, machineIds) {
      const size_bytes = body.length + ORDER_ROW_BYTES
      const row = { id, account_id: accountId, delivery, topic, created_at: createdAt, size_bytes, body }
      await db.insertInto('orders').values(row).execute()
      const deliveries = machineIds.map((machine_id) => ({
        order_id: id,
        machine_id,
        state: 'waiting' as const,
        ends_at: expiresAt,
        size_bytes: ORDER_ROW_BYTES,
        last_number: null,
      }))
      await db.insertInto('order_deliveries').values(deliveries).execute()
    },
    async isOf(accountId, orderId) {
      const query = db.selectFrom('orders').select('id').where('id', '=', orderId).where('account_id', '=', accountId)
      return (await query.executeTakeFirst()) !== undefined
    },
    openOf,
    async crowded(machineIds, now, most) {
      const rows = await openDeliveries(now)
        .select('machine_id as machineId')
        .where('machine_id', 'in', [...machineIds])
        .groupBy('machine_id')
        .having((eb) => eb.fn.countAll(), '>=', most)
        .execute()
      return rows.map(({ machineId }) => machineId)
    },
    async bodies(orderIds) {
      if (orderIds.length === 0) return new Map()
      const rows = await db
        .selectFrom('orders')
        .select(['id', 'body'])
        .where('id', 'in', [...orderIds])
        .execute()
      return new Map(rows.map(({ id, body }) => [id, body]))
    },
    async storedBytes(accountId) {
      const bodies = await db
        .selectFrom('orders')
        .select((eb) => eb.fn.sum<number | null>('size_bytes').as('bytes'))
        .where('account_id', '=', accountId)
        .executeTakeFirstOrThrow()
      const answers = await db
        .selectFrom('order_deliveries')
        .innerJoin('orders', 'orders.id', 'order_deliveries.order_id')
        .select((eb) => eb.fn.sum<number | null>('order_deliveries.size_bytes').as('bytes'))
        .where('account_id', '=', accountId)
        .executeTakeFirstOrThrow()
      return Number(bodies.bytes ?? 0) + Number(answers.bytes ?? 0)
    },
  }
}

function createDeliveryQueries(db: Db): Pick<OrderStore, 'find' | 'change' | 'answer' | 'answerSizes' | 'answers'> {
  const answersAbove = ({ orderId, machineId }: DeliveryKey, after: number) =>
    db
      .selectFrom('order_answers')
      .where('order_id', '=', orderId)
      .where('machine_id', '=', machineId)
      .where('number', '>', after)
      .orderBy('number')
  return {
    find: ({ orderId, machineId }) =>
      db
        .selectFrom('order_deliveries')
        .innerJoin('orders', 'orders.id', 'order_deliveries.order_id')
        .innerJoin('machines', 'machines.id', 'order_deliveries.machine_id')
        .select(['account_id as accountId', 'delivery', 'state', 'ends_at as endsAt', 'last_number as lastNumber'])
        .select(['order_deliveries.size_bytes as sizeBytes', 'last_seen_at as machineSeenAt'])
        .select('machines.owner_id as machineOwnerId')
        .where('order_id', '=', orderId)
        .where('machine_id', '=', machineId)
        .executeTakeFirst(),
    async change({ orderId, machineId }, { state, endsAt, sizeBytes, lastNumber }) {
      await db
        .updateTable('order_deliveries')
        // What is undefined stays as it is.
        .set({ state, ends_at: endsAt, size_bytes: sizeBytes, last_number: lastNumber })
        .where('order_id', '=', orderId)
        .where('machine_id', '=', machineId)
        .execute()
    },
    async answer({ orderId, machineId }, { number, body }) {
      const result = await db
        .insertInto('order_answers')
        .values({ order_id: orderId, machine_id: machineId, number, body })
        .onConflict((conflict) => conflict.columns(['order_id', 'machine_id', 'number']).doNothing())
        .executeTakeFirst()
      return (result.numInsertedOrUpdatedRows ?? 0n) > 0n
    },
    answerSizes: (key, after, limit) =>
      answersAbove(key, after)
        .select(['number', sql<number>`octet_length(body)`.as('bytes')])
        .limit(limit)
        .execute(),
    responses: (key, after, through) =>
      answersAbove(key, after).select(['number', 'body']).where('number', '<=', through).execute(),
  }
}

function createEndings(
  db: Db,
): Pick<OrderStore, 'withdraw' | 'supersede' | 'expireFrom' | 'expire' | 'releaseBodies' | 'deleteEnded'> {
  const expire = (keptUntil: number) =>
    db.updateTable('order_deliveries').set({ state: 'expired', ends_at: keptUntil }).returning('order_id')
  return {
    async withdraw(orderId, keptUntil) {
      await expire(keptUntil).where('order_id', '=', orderId).where('state', '=', 'waiting').execute()
    },
    async supersede({ accountId, topic }, machineIds, keptUntil) {
      const earlier = db
        .selectFrom('orders')
        .select('id')
        .where('account_id', '=', accountId)
        .where('delivery', '=', 'later')
        .where('topic', '=', topic)
      const rows = await expire(keptUntil)
        .where('order_id', 'in', earlier)
        .where('machine_id', 'in', [...machineIds])
        .where('state', '=', 'waiting')
        .execute()
      return distinct(rows)
    },
    async expireFrom(accountId, machineId, keptUntil) {
      const sent = db.selectFrom('orders').select('id').where('account_id', '=', accountId)
      const waiting = expire(keptUntil).where('machine_id', '=', machineId).where('state', '=', 'waiting')
      return distinct(await waiting.where('order_id', 'in', sent).execute())
    },
    async expire(now, keptUntil) {
      return distinct(await expire(keptUntil).where('state', 'in', OPEN).where('ends_at', '<=', now).execute())
    },
    async releaseBodies(orderIds) {
      if (orderIds.length === 0) return
      await db
        .updateTable('orders')
        .set({ body: '', size_bytes: ORDER_ROW_BYTES })
        .where('id', 'in', [...orderIds])
        .where(({ not, exists, selectFrom }) =>
          not(
            exists(
              selectFrom('order_deliveries')
                .select('order_id')
                .whereRef('order_id', '=', 'orders.id')
                .where('state', 'in', OPEN),
            ),
          ),
        )
        .execute()
    },
    async deleteEnded(now) {
      await db.deleteFrom('order_deliveries').where('state', 'not in', OPEN).where('ends_at', '<=', now).execute()
      await db
        .deleteFrom('orders')
        .where(({ not, exists, selectFrom }) =>
          not(exists(selectFrom('order_deliveries').select('order_id').whereRef('order_id', '=', 'orders.id'))),
        )
        .execute()
    },
  }
}

function distinct(rows: readonly { readonly order_id: string }[]): readonly string[] {
  return [...new Set(rows.map((row) => row.order_id))]
}
