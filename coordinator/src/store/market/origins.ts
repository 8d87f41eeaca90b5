import { sql } from 'kysely'
import type { Db } from '../query.ts'

/** The origin of a copy. It is kept even after the original is deleted. */
export interface StoredOrigin {
  /** The original's id. */
  readonly id: string
  /** `NAME`, or `OWNER/NAME`, at the time of the copy. */
  readonly name: string
  /** The last version of the original that the copy's owner has merged or reviewed. */
  readonly version: number
}

/** Queries for the origins of one kind of copy. */
export interface OriginStore {
  find(copyId: string): Promise<StoredOrigin | undefined>
  /** Replaces the recorded origin. */
  set(copyId: string, origin: StoredOrigin): Promise<void>
  /** Replaces an id wherever it appears as a copy or as an original. */
  move(id: string, nextId: string): Promise<void>
}

/** Tables of origins, with the column that names the copy. */
const COPIES = { context_origins: 'context_id', cluster_origins: 'cluster_id' } as const

/** Creates the queries for origins in one table. */
export function createOriginStore(db: Db, name: keyof typeof COPIES): OriginStore {
  const [table, copy] = [sql.table(name), sql.ref(COPIES[name])]
  return {
    async find(copyId) {
      const { rows } = await sql<StoredOrigin>`
        select origin_id as id, name, version from ${table} where ${copy} = ${copyId}`.execute(db)
      return rows[0]
    },
    async move(id, nextId) {
      await sql`update ${table} set ${copy} = ${nextId} where ${copy} = ${id}`.execute(db)
      await sql`update ${table} set origin_id = ${nextId} where origin_id = ${id}`.execute(db)
    },
    async set(copyId, { id, name: called, version }) {
      await sql`
        insert into ${table} (${copy}, origin_id, name, version) values (${copyId}, ${id}, ${called}, ${version})
        on conflict (${copy}) do update set origin_id = ${id}, name = ${called}, version = ${version}`.execute(db)
    },
  }
}
