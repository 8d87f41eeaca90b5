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

/** Queries for groups and their members. */
export interface GroupStore {
  /** @returns false when the owner has a group of this name */
  insert(group: StoredGroup): Promise<boolean>
  /** Finds a group. Members can read it, and only its owner can manage it. */
  find(access: Access, id: string): Promise<ListedGroup | undefined>
  /** Finds a group without an access check, for the holder of an invitation. */
  byId(id: string): Promise<ListedGroup | undefined>
  /** Finds a group by owner and name, if the account is a member. */
  byName(accountId: string, owner: string, name: string): Promise<ListedGroup | undefined>
  /** Returns an account's groups, newest first. */
  of(accountId: string): Promise<readonly ListedGroup[]>
  /** Returns the ids of an account's groups. */
  idsOf(accountId: string): Promise<readonly string[]>
  /**
   * Returns an account's groups, plus those of its identity provider groups that have shares (it may be in thousands of
   * others). The caller filters out expired memberships.
   */
  membershipsOf(accountId: string): Promise<readonly Membership[]>
  remove(id: string): Promise<void>
  /** Returns the ids of groups named as `OWNER/NAME`. */
  idsByName(names: readonly string[]): Promise<readonly string[]>
  /** Returns the names and owners of groups. */
  namesOf(ids: readonly string[]): Promise<readonly Pick<ListedGroup, 'id' | 'owner' | 'name'>[]>
  /** Returns the account ids of these groups' members. */
  accountsIn(ids: readonly string[]): Promise<readonly string[]>
  /**
   * Returns the accounts that a provider has asserted to be in one of these groups since `since`.
   *
   * @param among - @default all accounts
   */
  provenIn(names: readonly string[], since: number, among?: readonly string[]): Promise<readonly string[]>
  /** Returns the members in order of joining. */
  members(id: string): Promise<readonly StoredMember[]>
  addMember(id: string, accountId: string, joinedAt: number): Promise<void>
  /** @returns false if the account was not a member */
  removeMember(id: string, accountId: string): Promise<boolean>
}

/** SQL for a provider group's audience id, `PROVIDER:NAME`. */
const PROVEN_NAME = sql<string>`provider_groups.provider || ':' || provider_groups.name`

/** Creates the queries for groups. */
export function createGroupStore(db: Db): GroupStore {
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
    async insert({ id, ownerId, name, createdAt }) {
      const result = await db
        .insertInto('groups')
        .values({ id, owner_id: ownerId, name, created_at: createdAt })
        .onConflict((conflict) => conflict.columns(['owner_id', 'name']).doNothing())
        .executeTakeFirst()
      return (result.numInsertedOrUpdatedRows ?? 0n) > 0n
    },
    async find({ owner, audiences }, id) {
      if (audiences.length > 0 && !audiences.includes(id)) return undefined
      const one = from().where('groups.id', '=', id)
      const row = await (audiences.length > 0 ? one : one.where('owner_id', '=', owner)).executeTakeFirst()
      return row === undefined ? undefined : counted(row)
    },
    async byId(id) {
      const row = await from().where('groups.id', '=', id).executeTakeFirst()
      return row === undefined ? undefined : counted(row)
    },
    async byName(accountId, owner, name) {
      const ids = db.selectFrom('group_members').select('group_id').where('account_id', '=', accountId)
      const named = from().where('login', '=', owner).where('name', '=', name)
      const row = await named.where('groups.id', 'in', ids).executeTakeFirst()
      return row === undefined ? undefined : counted(row)
    },
    async of(accountId) {
      const ids = db.selectFrom('group_members').select('group_id').where('account_id', '=', accountId)
      return (await from().where('groups.id', 'in', ids).orderBy('groups.id', 'desc').execute()).map(counted)
    },
    idsOf: async (accountId) => (await idsOf(accountId)).map(({ group_id }) => group_id),
    async membershipsOf(accountId) {
      const [own, shared] = [await idsOf(accountId), await proven(accountId)]
      return [...own.map(({ group_id }) => ({ group: group_id })), ...shared]
    },
    async remove(id) {
      await db.deleteFrom('groups').where('id', '=', id).execute()
    },
    async idsByName(names) {
      if (names.length === 0) return []
      const named = db.selectFrom('groups').innerJoin('accounts', 'accounts.id', 'groups.owner_id').select('groups.id')
      return (await named.where(sql<string>`login || '/' || name`, 'in', names).execute()).map(({ id }) => id)
    },
    async namesOf(ids) {
      if (ids.length === 0) return []
      const named = db.selectFrom('groups').innerJoin('accounts', 'accounts.id', 'groups.owner_id')
      return named.select(['groups.id', 'login as owner', 'name']).where('groups.id', 'in', ids).execute()
    },
    async accountsIn(ids) {
      if (ids.length === 0) return []
      const query = db.selectFrom('group_members').select('account_id').distinct().where('group_id', 'in', ids)
      return (await query.execute()).map(({ account_id }) => account_id)
    },
    async provenIn(names, since, among) {
      if (names.length === 0 || among?.length === 0) return []
      let query = db.selectFrom('provider_groups').select('account_id').distinct().where('proven_at', '>=', since)
      if (among !== undefined) query = query.where('account_id', 'in', among)
      return (await query.where(PROVEN_NAME, 'in', names).execute()).map(({ account_id }) => account_id)
    },
    members: (id) =>
      db
        .selectFrom('group_members')
        .innerJoin('accounts', 'accounts.id', 'group_members.account_id')
        .select(['account_id as accountId', 'login', 'joined_at as joinedAt'])
        .where('group_id', '=', id)
        .orderBy('joined_at')
        .orderBy('login')
        .execute(),
    async addMember(id, accountId, joinedAt) {
      const member = { group_id: id, account_id: accountId, joined_at: joinedAt }
      await db
        .insertInto('group_members')
        .values(member)
        .onConflict((conflict) => conflict.columns(['account_id', 'group_id']).doNothing())
        .execute()
    },
    async removeMember(id, accountId) {
      const query = db.deleteFrom('group_members').where('group_id', '=', id).where('account_id', '=', accountId)
      return (await query.executeTakeFirst()).numDeletedRows > 0n
    },
  }
}
