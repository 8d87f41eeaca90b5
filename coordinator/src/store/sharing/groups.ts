import { sql } from 'kysely'
import type { Access, Membership } from '../../access.ts'
import { prepareQuery } from '../database/prepared-query.ts'
import type { Db } from '../query.ts'

/** A group of users. */
export interface StoredGroup {
  readonly id: string
  readonly ownerId: string
  readonly name: string
  readonly createdAt: number
}

/** A group as its members see it. */
export interface ListedGroup extends StoredGroup {
  /** Sign-in name of its owner. */
  readonly owner: string
  readonly memberCount: number
}

/** A member of a group. */
export interface StoredMember {
  readonly accountId: string
  readonly login: string
  readonly joinedAt: number
}

/** SQL for a provider group's audience id, `PROVIDER:NAME`. */
const PROVEN_NAME = sql<string>`provider_groups.provider || ':' || provider_groups.name`

/** Queries for groups and their members. */
export function createGroupStore(db: Db) {
  const idsOf = prepareQuery(db, (accountId: string) =>
    db.selectFrom('group_members').select('group_id').where('account_id', '=', accountId),
  )
  const proven = prepareQuery(db, (accountId: string) =>
    db
      .selectFrom('provider_groups')
      .innerJoin('shares', (join) => join.on('shares.audience', '=', PROVEN_NAME))
      .select(['shares.audience as group', 'proven_at as provenAt'])
      .distinct()
      .where('account_id', '=', accountId),
  )
  const from = () =>
    db
      .selectFrom('groups')
      .innerJoin('accounts', 'accounts.id', 'groups.owner_id')
      .select(['groups.id', 'owner_id as ownerId', 'name', 'groups.created_at as createdAt', 'login as owner'])
      .select((eb) => {
        const members = eb.selectFrom('group_members').whereRef('group_id', '=', 'groups.id')
        return members.select((inner) => inner.fn.countAll<number>().as('count')).as('memberCount')
      })
  const counted = (row: Omit<ListedGroup, 'memberCount'> & { readonly memberCount: number | null }) => ({
    ...row,
    memberCount: Number(row.memberCount),
  })
  return {
    /** @returns false when the owner has a group of this name */
    async insert({ id, ownerId, name, createdAt }: StoredGroup): Promise<boolean> {
      const result = await db
        .insertInto('groups')
        .values({ id, owner_id: ownerId, name, created_at: createdAt })
        .onConflict((conflict) => conflict.columns(['owner_id', 'name']).doNothing())
        .executeTakeFirst()
      return (result.numInsertedOrUpdatedRows ?? 0n) > 0n
    },
    /** Finds a group. Members can read it, and only its owner can manage it. */
    async find({ owner, audiences }: Access, id: string): Promise<ListedGroup | undefined> {
      if (audiences.length > 0 && !audiences.includes(id)) return undefined
      const one = from().where('groups.id', '=', id)
      const row = await (audiences.length > 0 ? one : one.where('owner_id', '=', owner)).executeTakeFirst()
      return row === undefined ? undefined : counted(row)
    },
    /** Finds a group without an access check, for the holder of an invitation. */
    async byId(id: string): Promise<ListedGroup | undefined> {
      const row = await from().where('groups.id', '=', id).executeTakeFirst()
      return row === undefined ? undefined : counted(row)
    },
    /** Finds a group by owner and name, if the account is a member. */
    async byName(accountId: string, owner: string, name: string): Promise<ListedGroup | undefined> {
      const ids = db.selectFrom('group_members').select('group_id').where('account_id', '=', accountId)
      const named = from().where('login', '=', owner).where('name', '=', name)
      const row = await named.where('groups.id', 'in', ids).executeTakeFirst()
      return row === undefined ? undefined : counted(row)
    },
    /** Returns an account's groups, newest first. */
    async of(accountId: string): Promise<readonly ListedGroup[]> {
      const ids = db.selectFrom('group_members').select('group_id').where('account_id', '=', accountId)
      return (await from().where('groups.id', 'in', ids).orderBy('groups.id', 'desc').execute()).map(counted)
    },
    /** Returns the ids of an account's groups. */
    idsOf: async (accountId: string): Promise<readonly string[]> =>
      (await idsOf(accountId)).map(({ group_id }) => group_id),
    /**
     * Returns an account's groups, plus those of its identity provider groups that have shares (it may be in thousands of
     * others). The caller filters out expired memberships.
     */
    async membershipsOf(accountId: string): Promise<readonly Membership[]> {
      const [own, shared] = [await idsOf(accountId), await proven(accountId)]
      return [...own.map(({ group_id }) => ({ group: group_id })), ...shared]
    },
    async remove(id: string): Promise<void> {
      await db.deleteFrom('groups').where('id', '=', id).execute()
    },
    /** Returns the ids of groups named as `OWNER/NAME`. */
    async idsByName(names: readonly string[]): Promise<readonly string[]> {
      if (names.length === 0) return []
      const named = db.selectFrom('groups').innerJoin('accounts', 'accounts.id', 'groups.owner_id').select('groups.id')
      return (await named.where(sql<string>`login || '/' || name`, 'in', names).execute()).map(({ id }) => id)
    },
    /** Returns the names and owners of groups. */
    async namesOf(ids: readonly string[]): Promise<readonly Pick<ListedGroup, 'id' | 'owner' | 'name'>[]> {
      if (ids.length === 0) return []
      const named = db.selectFrom('groups').innerJoin('accounts', 'accounts.id', 'groups.owner_id')
      return named.select(['groups.id', 'login as owner', 'name']).where('groups.id', 'in', ids).execute()
    },
    /** Returns the account ids of these groups' members. */
    async accountsIn(ids: readonly string[]): Promise<readonly string[]> {
      if (ids.length === 0) return []
      const query = db.selectFrom('group_members').select('account_id').distinct().where('group_id', 'in', ids)
      return (await query.execute()).map(({ account_id }) => account_id)
    },
    /**
     * Returns the accounts that a provider has asserted to be in one of these groups since `since`.
     *
     * @param among - @default all accounts
     */
    async provenIn(names: readonly string[], since: number, among?: readonly string[]): Promise<readonly string[]> {
      if (names.length === 0 || among?.length === 0) return []
      let query = db.selectFrom('provider_groups').select('account_id').distinct().where('proven_at', '>=', since)
      if (among !== undefined) query = query.where('account_id', 'in', among)
      return (await query.where(PROVEN_NAME, 'in', names).execute()).map(({ account_id }) => account_id)
    },
    /** Returns the members in order of joining. */
    members: (id: string): Promise<readonly StoredMember[]> =>
      db
        .selectFrom('group_members')
        .innerJoin('accounts', 'accounts.id', 'group_members.account_id')
        .select(['account_id as accountId', 'login', 'joined_at as joinedAt'])
        .where('group_id', '=', id)
        .orderBy('joined_at')
        .orderBy('login')
        .execute(),
    async addMember(id: string, accountId: string, joinedAt: number): Promise<void> {
      const member = { group_id: id, account_id: accountId, joined_at: joinedAt }
      await db
        .insertInto('group_members')
        .values(member)
        .onConflict((conflict) => conflict.columns(['account_id', 'group_id']).doNothing())
        .execute()
    },
    /** @returns false if the account was not a member */
    async removeMember(id: string, accountId: string): Promise<boolean> {
      const query = db.deleteFrom('group_members').where('group_id', '=', id).where('account_id', '=', accountId)
      return (await query.executeTakeFirst()).numDeletedRows > 0n
    },
  }
}
