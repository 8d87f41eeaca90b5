import type { Db } from '../query.ts'

/** Store-wide key-value settings. */
export function createSettingStore(db: Db) {
  async function get(name: string): Promise<string | undefined> {
    const row = await db.selectFrom('settings').select('value').where('name', '=', name).executeTakeFirst()
    return row?.value
  }
  return {
    get,
    /** Sets a value unless one exists. @returns the stored value */
    async getOrCreate(name: string, value: string): Promise<string> {
      await db
        .insertInto('settings')
        .values({ name, value })
        .onConflict((conflict) => conflict.doNothing())
        .execute()
      return (await get(name)) ?? value
    },
    async remove(name: string): Promise<void> {
      await db.deleteFrom('settings').where('name', '=', name).execute()
    },
    async set(name: string, value: string): Promise<void> {
      await db
        .insertInto('settings')
        .values({ name, value })
        .onConflict((conflict) => conflict.column('name').doUpdateSet({ value }))
        .execute()
    },
  }
}
