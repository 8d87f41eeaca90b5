import type { Db } from '../query.ts'

/** Store-wide key-value settings. */
export interface SettingStore {
  get(name: string): Promise<string | undefined>
  /** Sets a value unless one exists. @returns the stored value */
  getOrCreate(name: string, value: string): Promise<string>
  set(name: string, value: string): Promise<void>
  remove(name: string): Promise<void>
}

/** Creates the queries for settings. */
export function createSettingStore(db: Db): SettingStore {
  async function get(name: string): Promise<string | undefined> {
    const row = await db.selectFrom('settings').select('value').where('name', '=', name).executeTakeFirst()
    return row?.value
  }
  return {
    get,
    async getOrCreate(name, value) {
      await db
        .insertInto('settings')
        .values({ name, value })
        .onConflict((conflict) => conflict.doNothing())
        .execute()
      return (await get(name)) ?? value
    },
    async remove(name) {
      await db.deleteFrom('settings').where('name', '=', name).execute()
    },
    async set(name, value) {
      await db
        .insertInto('settings')
        .values({ name, value })
        .onConflict((conflict) => conflict.column('name').doUpdateSet({ value }))
        .execute()
    },
  }
}
