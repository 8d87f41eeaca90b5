import { randomUUID } from 'node:crypto'
import { type Kysely, sql } from 'kysely'
import { Client } from 'pg'
import type { Tables } from '../schema/tables.ts'
import { KEEP_ALIVE_MS } from './postgres-dialect.ts'

/** The LISTEN/NOTIFY channel on which the coordinators of one database announce changes. */
const CHANNEL = 'muster'

/** Broadcasts the topics of committed changes among the processes that share a database. */
export interface PostgresNotices {
  /** Notifies the other processes if and when the transaction commits. */
  announce(transaction: Kysely<Tables>, topics: ReadonlySet<string>): Promise<void>
  /**
   * Receives other processes' notifications on a dedicated connection.
   *
   * @param listening - called once the subscription is active
   * @returns when the signal aborts
   * @throws if the connection fails or is lost
   */
  follow(received: (topic: string) => void, listening: () => void, signal: AbortSignal): Promise<void>
}

/** @param url - `postgres://…` */
export function createPostgresNotices(url: string): PostgresNotices {
  // Distinguishes this process's own notifications, which it has already handled.
  const origin = randomUUID()
  return {
    async announce(transaction, topics) {
      if (topics.size === 0) return
      const payloads = [...topics].map((topic) => `${origin} ${topic}`)
      await sql`select pg_notify(${CHANNEL}, payload) from unnest(${payloads}::text[]) as payload`.execute(transaction)
    },
    async follow(received, listening, signal) {
      signal.throwIfAborted()
      const client = new Client({
        connectionString: url,
        application_name: 'muster-coordinator notices',
        keepAlive: true,
        keepAliveInitialDelayMillis: KEEP_ALIVE_MS,
      })
      const { promise: ended, resolve, reject } = Promise.withResolvers<void>()
      ended.catch(() => undefined)
      client.on('error', reject)
      client.on('end', () => reject(new Error('the server closed the connection')))
      client.on('notification', ({ payload = '' }) => {
        const [from = '', topic = ''] = payload.split(' ', 2)
        if (from !== origin) received(topic)
      })
      const onAbort = () => resolve()
      signal.addEventListener('abort', onAbort, { once: true })
      try {
        await client.connect()
        await client.query(`listen ${CHANNEL}`)
        listening()
        await ended
      } finally {
        signal.removeEventListener('abort', onAbort)
        await client.end().catch(() => undefined)
      }
    },
  }
}
