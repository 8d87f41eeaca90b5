import { RIGHTS, type Right } from '@muster/protocol/wire/sharing.ts'
import type { Access } from '../access.ts'
import type { Db } from './query.ts'

/** What somebody may do with a thing of somebody else. */
export interface StoredShare {
  /** Id of an account or group. */
  readonly audience: string
  readonly right: Right
  readonly sharedAt: number
}

/** Whose things a list has. */
export interface OwnerFilter {
  /** `others`: those of others that are within reach. A sign-in name: those of this person. @default own ones */
  readonly from?: 'others' | { readonly login: string }
}

/** What people let others do with their things, of whatever kind: a thing is named by its id. */
export interface ShareStore {
  /** The oldest first. */
  of(thingId: string): Promise<readonly StoredShare[]>
  /** Those of the things with which somebody may do so much. */
  allowing(thingIds: readonly string[], rights: readonly Right[]): Promise<readonly string[]>
  /** Takes the place of an earlier one with the same audience. */
  set(thingId: string, share: StoredShare): Promise<void>
  /** @returns false when there was none */
  end(thingId: string, audience: string): Promise<boolean>
  endAll(thingId: string): Promise<void>
  /** Ends all shares with somebody. */
  removeWith(audience: string): Promise<void>
  /** Ends the shares of an account's things, and those with the account and its groups. */
  removeOfAccount(accountId: string): Promise<void>
  /** Groups of an identity provider with which anything is shared, as `PROVIDER:NAME`. */
  audiencesOf(provider: string): Promise<readonly string[]>
  /** For each of the things, the share with one of these audiences that allows most; of equal ones, that of the first audience. */
  strongest(
    thingIds: readonly string[],
    audiences: readonly string[],
  ): Promise<ReadonlyMap<string, Pick<StoredShare, 'audience' | 'right'>>>
}

/** Creates the queries of the shares. */
export function createShareStore(db: Db): ShareStore {
  async function removeWith(audience: string): Promise<void> {
    await db.deleteFrom('shares').where('audience', '=', audience).execute()
  }

  return {
    async of(thingId) {
      const query = db.selectFrom('shares').select(['audience', 'granted as right', 'shared_at as sharedAt'])
      return query.where('thing_id', '=', thingId).orderBy('shared_at').orderBy('audience').execute()
    },
    async allowing(thingIds, rights) {
      if (thingIds.length === 0) return []
      const query = db.selectFrom('shares').select('thing_id').distinct().where('thing_id', 'in', thingIds)
      return (await query.where('granted', 'in', rights).execute()).map(({ thing_id }) => thing_id)
    },
    async set(thingId, { audience, right, sharedAt }) {
      const changed = { granted: right, shared_at: sharedAt }
      await db
        .insertInto('shares')
        .values({ thing_id: thingId, audience, ...changed })
        .onConflict((conflict) => conflict.columns(['thing_id', 'audience']).doUpdateSet(changed))
        .execute()
    },
    async end(thingId, audience) {
      const query = db.deleteFrom('shares').where('thing_id', '=', thingId).where('audience', '=', audience)
      return (await query.executeTakeFirst()).numDeletedRows > 0n
    },
    async endAll(thingId) {
      await db.deleteFrom('shares').where('thing_id', '=', thingId).execute()
    },
    async removeOfAccount(accountId) {
      for (const kind of ['contexts', 'clusters', 'clouds', 'machines'] as const) {
        const things = db.selectFrom(kind).select('id').where('owner_id', '=', accountId)
        await db.deleteFrom('shares').where('thing_id', 'in', things).execute()
      }
      const groups = db.selectFrom('groups').select('id').where('owner_id', '=', accountId)
      await db.deleteFrom('shares').where('audience', 'in', groups).execute()
      await removeWith(accountId)
    },
    removeWith,
    async audiencesOf(provider) {
      const query = db.selectFrom('shares').select('audience').distinct().where('audience', 'like', `${provider}:%`)
      return (await query.execute()).map(({ audience }) => audience)
    },
    async strongest(thingIds, audiences) {
      if (thingIds.length === 0 || audiences.length === 0) return new Map()
      const query = db.selectFrom('shares').select(['thing_id', 'audience', 'granted as right'])
      const found = await query.where('thing_id', 'in', thingIds).where('audience', 'in', audiences).execute()
      // The strongest comes last, and so stays.
      const rank = ({ audience, right }: Pick<StoredShare, 'audience' | 'right'>) =>
        RIGHTS.indexOf(right) * audiences.length - audiences.indexOf(audience)
      const ordered = found.toSorted((one, other) => rank(one) - rank(other))
      return new Map(ordered.map(({ thing_id, ...share }) => [thing_id, share]))
    },
  }
}

/** Ids of the things of others that are within reach. */
export function sharedThings(db: Db, { audiences, rights }: Pick<Access, 'audiences' | 'rights'>) {
  return db.selectFrom('shares').select('thing_id').where('audience', 'in', audiences).where('granted', 'in', rights)
}
