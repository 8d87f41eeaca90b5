import type { Db } from '../query.ts'

export const LOGIN_SCOPE = 'logins'

/**
 * Names that grants and pins refer to. Each stays bound to the first id that had it, even after that account, group or
 * context is deleted, so that nothing else inherits those references. The scope is one of:
 * - `LOGIN_SCOPE`: the logins of deleted accounts
 * - an account id: the names under which its contexts were published in the market
 * - a cloud id: the groups that its agent's configuration file names
 */
export function createNameBindingStore(db: Db) {
  const within = (scope: string) => db.selectFrom('name_bindings').select(['name', 'id']).where('scope', '=', scope)
  return {
    /** Binds a name, unless it is already bound. */
    async bind(scope: string, name: string, id: string): Promise<void> {
      await db
        .insertInto('name_bindings')
        .values({ scope, name, id })
        .onConflict((conflict) => conflict.doNothing())
        .execute()
    },
    /** The id that a name is bound to, if any. */
    idOf: async (scope: string, name: string): Promise<string | undefined> =>
      (await within(scope).where('name', '=', name).executeTakeFirst())?.id,
    /** All bindings of a scope: ids by name. */
    all: async (scope: string): Promise<ReadonlyMap<string, string>> =>
      new Map((await within(scope).execute()).map(({ name, id }) => [name, id])),
    /** Releases one name, or all names of the scope. */
    async release(scope: string, name?: string): Promise<void> {
      const all = db.deleteFrom('name_bindings').where('scope', '=', scope)
      await (name === undefined ? all : all.where('name', '=', name)).execute()
    },
  }
}
