import type { Kysely } from 'kysely'
import type { Tables } from './schema/tables.ts'

/** The target of queries: the database or a transaction. */
export type Db = Kysely<Tables>

/** The start and size of a page. */
export interface PageRequest {
  readonly limit: number
  /** Last key of the previous page; absent for the first page. */
  readonly after?: string
}
