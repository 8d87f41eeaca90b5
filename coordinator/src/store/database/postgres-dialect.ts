import {
  CompiledQuery,
  type DatabaseConnection,
  type Dialect,
  PostgresDialect,
  PostgresDriver,
  type TransactionSettings,
} from 'kysely'
import { Pool, types } from 'pg'

/** Maximum pooled connections per coordinator, not counting the notification listener. */
const POOL_SIZE = 10
/** PostgreSQL's type number of bigint. */
const INT8 = 20
/** Timeout for acquiring the transaction lock or a connection. */
const WAIT_TIMEOUT_MS = 5000
/** The server aborts a transaction that is idle for this long, so that a crashed replica cannot block the others. */
const IDLE_TRANSACTION_MS = 10_000
/** Idle time before TCP keep-alive probes start. */
export const KEEP_ALIVE_MS = 10_000
/**
 * Id of the advisory lock that serializes transactions. The value is arbitrary, but all replicas must use the same one.
 */
const TURN_LOCK = 7_813_482_201

/**
 * Creates the Kysely dialect for PostgreSQL.
 *
 * @param url - `postgres://…`, from DATABASE_URL
 * @throws if the URL is invalid
 */
export function createPostgresDialect(url: string): Dialect {
  const pool = new Pool({
    connectionString: url,
    max: POOL_SIZE,
    application_name: 'muster-coordinator',
    connectionTimeoutMillis: WAIT_TIMEOUT_MS,
    lock_timeout: WAIT_TIMEOUT_MS,
    idle_in_transaction_session_timeout: IDLE_TRANSACTION_MS,
    keepAlive: true,
    keepAliveInitialDelayMillis: KEEP_ALIVE_MS,
    types: {
      // Times and counts stay below 2^53, so they are exact as numbers.
      getTypeParser: (id, format) => (id === INT8 ? Number : types.getTypeParser(id, format)),
    },
  })
  // A broken connection fails its current query and is replaced by the pool. Without a listener, the error would crash
  // the process.
  pool.on('error', () => undefined)
  pool.on('connect', (client) => void client.on('error', () => undefined))
  const config = { pool }
  const plain = new PostgresDialect(config)
  return {
    createAdapter: () => plain.createAdapter(),
    createQueryCompiler: () => plain.createQueryCompiler(),
    createIntrospector: (db) => plain.createIntrospector(db),
    createDriver: () => new TurnDriver(config),
  }
}

/**
 * Serializes the transactions of all replicas, like SQLite's write lock. Reads within a transaction stay valid until it
 * ends, and deadlocks are impossible. Queries outside transactions never wait.
 */
class TurnDriver extends PostgresDriver {
  override async beginTransaction(connection: DatabaseConnection, settings: TransactionSettings): Promise<void> {
    await super.beginTransaction(connection, settings)
    try {
      await connection.executeQuery(CompiledQuery.raw(`select pg_advisory_xact_lock(${TURN_LOCK})`))
    } catch (error) {
      // Kysely rolls back only transactions that began successfully.
      await connection.executeQuery(CompiledQuery.raw('rollback'))
      throw error
    }
  }
}
