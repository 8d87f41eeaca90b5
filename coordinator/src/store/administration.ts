import type { OperatorBasis } from '@muster/protocol/wire/administration.ts'
import type { MachineStatus } from '@muster/protocol/wire/machines.ts'
import type { Expression } from 'kysely'
import { PUBLISHER_ID, type StoredAccount } from './accounts.ts'
import type { Db, PageRequest } from './query.ts'

/** An account with what it has, in numbers. */
export interface CountedAccount extends StoredAccount {
  readonly lastSeenAt: number | null
  /** Null for those who are no operators. */
  readonly operator: OperatorBasis | null
  readonly issuers: readonly string[]
  readonly contexts: number
  readonly machines: number
  readonly clusters: number
}

/** A machine of anybody. */
export interface AnybodysMachine {
  readonly id: string
  readonly owner: string
  readonly pairedAt: number
  readonly lastSeenAt: number
  readonly status: MachineStatus
}

/** A group of anybody. */
export interface AnybodysGroup {
  readonly id: string
  readonly owner: string
  readonly name: string
  readonly createdAt: number
  readonly memberCount: number
}

/** What operators see across all accounts; newest first. */
export interface AdministrationStore {
  /** @param login - part of the sign-in name */
  accounts(login: string, page: PageRequest): Promise<readonly CountedAccount[]>
  /** @param hasFailed - only those whose last apply has */
  machines(hasFailed: boolean, page: PageRequest): Promise<readonly AnybodysMachine[]>
  groups(page: PageRequest): Promise<readonly AnybodysGroup[]>
}

/** Within the JSON of a status: a quote in one of its texts would have a backslash before it. */
export const FAILED_APPLY = '%"state":"failed"%'

/** Creates the queries of operators. */
export function createAdministrationStore(db: Db): AdministrationStore {
  const countOf = (table: 'contexts' | 'machines' | 'clusters', owner: Expression<string>) =>
    db
      .selectFrom(table)
      .where('owner_id', '=', owner)
      .select((eb) => eb.fn.countAll<number>().as('count'))
  const issuersOf = async (accountIds: readonly string[]) =>
    accountIds.length === 0
      ? []
      : db
          .selectFrom('identities')
          .select(['account_id as accountId', 'issuer'])
          .where('account_id', 'in', accountIds)
          .orderBy('issuer')
          .execute()
  return {
    async accounts(login, { after, limit }) {
      let query = db
        .selectFrom('accounts')
        .leftJoin('operators', 'operators.account_id', 'accounts.id')
        .where('id', '!=', PUBLISHER_ID)
        .select(['id', 'login', 'created_at as createdAt', 'operators.basis as operator'])
        .select((eb) => [
          eb
            .selectFrom('sessions')
            .whereRef('sessions.account_id', '=', 'accounts.id')
            .select((inner) => inner.fn.max('last_used_at').as('at'))
            .as('lastSeenAt'),
          countOf('contexts', eb.ref('accounts.id')).as('contexts'),
          countOf('machines', eb.ref('accounts.id')).as('machines'),
          countOf('clusters', eb.ref('accounts.id')).as('clusters'),
        ])
      // Sign-in names have none of the characters that mean something to LIKE but the underscore, which then fits any.
      if (login !== '') query = query.where('login', 'like', `%${login}%`)
      if (after !== undefined) query = query.where('id', '<', after)
      const rows = await query.orderBy('id', 'desc').limit(limit).execute()
      const issuers = await issuersOf(rows.map(({ id }) => id))
      return rows.map(({ contexts, machines, clusters, lastSeenAt, ...account }) => ({
        ...account,
        lastSeenAt: lastSeenAt === null ? null : Number(lastSeenAt),
        issuers: issuers.filter(({ accountId }) => accountId === account.id).map(({ issuer }) => issuer),
        contexts: Number(contexts),
        machines: Number(machines),
        clusters: Number(clusters),
      }))
    },
    async machines(hasFailed, { after, limit }) {
      let query = db
        .selectFrom('machines')
        .innerJoin('accounts', 'accounts.id', 'machines.owner_id')
        .select([
          'machines.id as id',
          'login as owner',
          'paired_at as pairedAt',
          'last_seen_at as lastSeenAt',
          'status',
        ])
      if (hasFailed) query = query.where('status', 'like', FAILED_APPLY)
      if (after !== undefined) query = query.where('machines.id', '<', after)
      const rows = await query.orderBy('machines.id', 'desc').limit(limit).execute()
      return rows.map((row) => ({ ...row, status: JSON.parse(row.status) }))
    },
    async groups({ after, limit }) {
      let query = db
        .selectFrom('groups')
        .innerJoin('accounts', 'accounts.id', 'groups.owner_id')
        .select(['groups.id as id', 'login as owner', 'name', 'groups.created_at as createdAt'])
        .select((eb) =>
          eb
            .selectFrom('group_members')
            .whereRef('group_id', '=', 'groups.id')
            .select((inner) => inner.fn.countAll<number>().as('count'))
            .as('memberCount'),
        )
      if (after !== undefined) query = query.where('groups.id', '<', after)
      const rows = await query.orderBy('groups.id', 'desc').limit(limit).execute()
      return rows.map((row) => ({ ...row, memberCount: Number(row.memberCount) }))
    },
  }
}
