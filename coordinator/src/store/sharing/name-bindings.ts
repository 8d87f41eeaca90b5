import type { Db } from '../query.ts'

/**
 * Names that grants and pins refer to. Each stays bound to the first id that had it, even after that account, group or
 * context is deleted, so that nothing else inherits those references. The scope is one of:
 * - `LOGIN_SCOPE`: the logins of deleted accounts
 * - an account id: the names under which its contexts were published in the market
 * - a cloud id: the groups that its agent's configuration file names
 */
export interface NameBindingStore {
  /** Binds a name, unless it is already bound. */
  bind(scope: string, name: string, id: string): Promise<void>
  /** The id that a name is bound to, if any. */
  idOf(scope: string, name: string): Promise<string | undefined>
  /** All bindings of a scope: ids by name. */
  all(scope: string): Promise<ReadonlyMap<string, string>>
  /** Releases one name, or all names of the scope. */
  release(scope: string, name?: string): Promise<void>
}

export const LOGIN_SCOPE = 'logins'

/** Creates the queries. */
export function createNameBindingStore(db: Db): NameBindingStore {
  const within = (scope: string) => db.selectFrom('name_bindings').select(['name', 'id']).where('scope', '=', scope)
  return {
    async bind(scope, name, id) {
      await db
        .insertInto('name_bindings')
        .values({ scope, name, id })
        .onConflict((conflict) => conflict.doNothing())
        .execute()
    },
    idOf: async (scope, name) => (await within(scope).where('name', '=', name).executeTakeFirst())?.id,
    all: async (scope) => new Map((await within(scope).execute()).map(({ name, id }) => [name, id])),
    async release(scope, name) {
      const all = db.deleteFrom('name_bindings').where('scope', '=', scope)
      await (name === undefined ? all : all.where('name', '=', name)).execute()
    },
  }
}
