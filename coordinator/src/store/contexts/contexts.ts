import type { Right } from '@muster/protocol/wire/accounts/sharing.ts'
import type { ContextFormat } from '@muster/protocol/wire/contexts/contexts.ts'
import { sql } from 'kysely'
import type { Access } from '../../access.ts'
import { prepareQuery } from '../database/prepared-query.ts'
import type { Db, PageRequest } from '../query.ts'
import { type OwnerFilter, sharedResourceIds } from '../sharing/shares.ts'

/** A context with its latest version. */
export interface StoredContext {
  readonly id: string
  readonly ownerId: string
  readonly name: string
  readonly description: string
  readonly latest: StoredVersion
  /** Incremented when the name, description or latest version changes; used in the ETag. */
  readonly revision: number
  readonly createdAt: number
  readonly updatedAt: number
}

/** One immutable version without its body. */
export interface StoredVersion {
  readonly version: number
  readonly format: ContextFormat
  readonly note: string
  readonly digest: string
  readonly sizeBytes: number
  readonly createdAt: number
}

/** The filter for a list of contexts. */
export interface ContextFilter extends OwnerFilter {
  readonly name?: string
  readonly query?: string
}

/** List parameters: page size, last id of the previous page, exact name, and a pattern for name or description. */
type Narrowing = readonly [
  limit: number,
  after: string | undefined,
  name: string | undefined,
  pattern: string | undefined,
]

/** Queries for contexts. Their versions are stored separately. */
export function createContextStore(db: Db) {
  const from = () =>
    db
      .selectFrom('contexts')
      .innerJoin('context_versions', (join) =>
        join
          .onRef('context_versions.context_id', '=', 'contexts.id')
          .onRef('context_versions.version', '=', 'contexts.latest_version'),
      )
      .select(['id', 'owner_id as ownerId', 'name', 'description', 'revision', 'updated_at as updatedAt'])
      .select(['contexts.created_at as createdAt', 'context_versions.created_at as publishedAt'])
      .select(['version', 'format', 'note', 'digest', 'size_bytes as sizeBytes'])
  const within = (owner: string, audiences: readonly string[], rights: readonly Right[]) =>
    from().where((eb) =>
      audiences.length === 0
        ? eb('owner_id', '=', owner)
        : eb.or([eb('owner_id', '=', owner), eb('id', 'in', sharedResourceIds(db, { audiences, rights }))]),
    )
  const find = prepareQuery(db, (id: string, owner: string, audiences: readonly string[], rights: readonly Right[]) =>
    within(owner, audiences, rights).where('id', '=', id),
  )
  const listOwn = prepareQuery(db, (owner: string, ...page: Narrowing) =>
    narrow(from().where('owner_id', '=', owner), page),
  )
  const listOthers = prepareQuery(
    db,
    (owner: string, audiences: readonly string[], rights: readonly Right[], ...page: Narrowing) =>
      narrow(
        from().where('owner_id', '!=', owner).where('id', 'in', sharedResourceIds(db, { audiences, rights })),
        page,
      ),
  )
  const listFrom = prepareQuery(
    db,
    (login: string, owner: string, audiences: readonly string[], rights: readonly Right[], ...page: Narrowing) => {
      const person = db.selectFrom('accounts').select('accounts.id').where('login', '=', login)
      return narrow(within(owner, audiences, rights).where('owner_id', 'in', person), page)
    },
  )

  /** Applies the filters that all list queries share. */
  function narrow(query: ReturnType<typeof from>, [limit, after, name, pattern]: Narrowing) {
    let narrowed = query
    if (name !== undefined) narrowed = narrowed.where('name', '=', name)
    if (pattern !== undefined) {
      narrowed = narrowed.where((eb) => eb.or([contains('name', pattern), contains('description', pattern)]))
    }
    if (after !== undefined) narrowed = narrowed.where('id', '<', after)
    return narrowed.orderBy('id', 'desc').limit(limit)
  }

  return {
    /** @returns false when the owner has a context of this name */
    async insert({ id, ownerId, latest, createdAt, ...context }: StoredContext): Promise<boolean> {
      const result = await db
        .insertInto('contexts')
        .values({ id, owner_id: ownerId, created_at: createdAt, ...changedColumns({ latest, ...context }) })
        .onConflict((conflict) => conflict.columns(['owner_id', 'name']).doNothing())
        .executeTakeFirst()
      return (result.numInsertedOrUpdatedRows ?? 0n) > 0n
    },
    find: async ({ owner, audiences, rights }: Access, id: string): Promise<StoredContext | undefined> =>
      (await find(id, owner, audiences, rights)).map(fromRow)[0],
    async list(
      { owner, audiences, rights }: Access,
      { name, query, from: whose }: ContextFilter,
      { limit, after }: PageRequest,
    ): Promise<readonly StoredContext[]> {
      const page: Narrowing = [limit, after, name, query === undefined ? undefined : containsPattern(query)]
      if (whose === undefined) return (await listOwn(owner, ...page)).map(fromRow)
      if (whose === 'others') return (await listOthers(owner, audiences, rights, ...page)).map(fromRow)
      return (await listFrom(whose.login, owner, audiences, rights, ...page)).map(fromRow)
    },
    async count(ownerId: string): Promise<number> {
      const row = await db
        .selectFrom('contexts')
        .select((eb) => eb.fn.countAll<number>().as('count'))
        .where('owner_id', '=', ownerId)
        .executeTakeFirstOrThrow()
      return Number(row.count)
    },
    async nameIsTaken(ownerId: string, name: string, exceptId: string): Promise<boolean> {
      const row = await db
        .selectFrom('contexts')
        .select('id')
        .where('owner_id', '=', ownerId)
        .where('name', '=', name)
        .where('id', '!=', exceptId)
        .executeTakeFirst()
      return row !== undefined
    },
    /** @returns false if the revision is no longer `fromRevision` */
    async update(context: StoredContext, fromRevision: number): Promise<boolean> {
      const result = await db
        .updateTable('contexts')
        .set(changedColumns(context))
        .where('id', '=', context.id)
        .where('revision', '=', fromRevision)
        .executeTakeFirst()
      return result.numUpdatedRows > 0n
    },
    /** Deletes an account's contexts and their versions. @returns the number of contexts */
    async removeOfOwner(ownerId: string): Promise<number> {
      const removed = await db.deleteFrom('contexts').where('owner_id', '=', ownerId).executeTakeFirst()
      return Number(removed.numDeletedRows)
    },
    async remove(id: string): Promise<void> {
      await db.deleteFrom('contexts').where('id', '=', id).execute()
    },
  }
}

/** Matches case-insensitively for ASCII letters, the only ones that `lower` handles the same way in both databases. */
function contains(column: 'name' | 'description', pattern: string) {
  return sql<boolean>`lower(${sql.ref(column)}) like lower(${pattern}) escape '!'`
}

function containsPattern(text: string): string {
  return `%${text.replace(/[!%_]/g, '!$&')}%`
}

function changedColumns(context: Omit<StoredContext, 'id' | 'ownerId' | 'createdAt'>) {
  const { name, description, latest, revision, updatedAt } = context
  return { name, description, latest_version: latest.version, revision, updated_at: updatedAt }
}

type ContextRow = Omit<StoredContext, 'latest'> & StoredVersion & { readonly publishedAt: number }

function fromRow({ version, format, note, digest, sizeBytes, publishedAt, ...context }: ContextRow): StoredContext {
  return { ...context, latest: { version, format, note, digest, sizeBytes, createdAt: publishedAt } }
}
