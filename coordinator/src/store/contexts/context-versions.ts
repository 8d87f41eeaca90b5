import type { Db, PageRequest } from '../query.ts'
import type { StoredVersion } from './contexts.ts'

const COLUMNS = ['version', 'format', 'note', 'digest', 'size_bytes as sizeBytes', 'created_at as createdAt'] as const

/** Queries for the immutable versions of contexts. Callers must check access to the context. */
export function createContextVersionStore(db: Db) {
  return {
    async insert(contextId: string, { sizeBytes, createdAt, ...version }: StoredVersion, body: string): Promise<void> {
      const columns = { context_id: contextId, size_bytes: sizeBytes, created_at: createdAt }
      await db
        .insertInto('context_versions')
        .values({ ...version, ...columns, body })
        .execute()
    },
    find: (contextId: string, version: number): Promise<StoredVersion | undefined> =>
      db
        .selectFrom('context_versions')
        .select(COLUMNS)
        .where('context_id', '=', contextId)
        .where('version', '=', version)
        .executeTakeFirst(),
    async body(contextId: string, version: number): Promise<string | undefined> {
      const row = await db
        .selectFrom('context_versions')
        .select('body')
        .where('context_id', '=', contextId)
        .where('version', '=', version)
        .executeTakeFirst()
      return row?.body
    },
    /** Newest first; `after` is a version in decimal. @param among - only these */
    async list(contextId: string, page: PageRequest, among?: readonly number[]): Promise<readonly StoredVersion[]> {
      let query = db.selectFrom('context_versions').select(COLUMNS).where('context_id', '=', contextId)
      if (among !== undefined) query = query.where('version', 'in', among)
      if (page.after !== undefined) query = query.where('version', '<', Number(page.after))
      return query.orderBy('version', 'desc').limit(page.limit).execute()
    },
  }
}
