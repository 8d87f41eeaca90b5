import type { OperatorBasis } from '@muster/protocol/wire/coordinator/administration.ts'
import type { MachineStatus } from '@muster/protocol/wire/machines/machines.ts'
import type { Expression } from 'kysely'
import type { Db, PageRequest } from '../query.ts'
import { decodeEvent } from '../system/events.ts'
import { PUBLISHER_ID, type StoredAccount } from './accounts.ts'

/** An account with its resource counts. */
export interface CountedAccount extends StoredAccount {
  readonly lastSeenAt: number | null
  readonly suspendedAt: number | null
  /** Null unless the account is an operator. */
  readonly operator: OperatorBasis | null
  readonly issuers: readonly string[]
  readonly contexts: number
  readonly machines: number
  readonly clusters: number
}

/** A machine of any account, for operators. */
export interface AdminMachine {
  readonly id: string
  readonly owner: string
  readonly pairedAt: number
  readonly lastSeenAt: number
  readonly status: MachineStatus
}

/** A group of any account, for operators. */
export interface AdminGroup {
  readonly id: string
  readonly owner: string
  readonly name: string
  readonly createdAt: number
  readonly memberCount: number
}

/** An event in the log of `account`. A login is null if the id is not that of an existing account. */
export interface AuditEvent {
  readonly sequence: number
  readonly at: number
  readonly type: string
  readonly actor: string
  readonly actorLogin: string | null
  readonly account: string
  readonly accountLogin: string | null
  readonly subject: string
  readonly data: Readonly<Record<string, unknown>>
}

/** LIKE pattern for a failed state in a status's JSON. It cannot match inside a string, where quotes are escaped. */
export const FAILED_APPLY = '%"state":"failed"%'

/** Operators' queries across all accounts. Pages are newest first. */
export function createAdministrationStore(db: Db) {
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
    /** @param login - a substring of the login */
    async accounts(login: string, { after, limit }: PageRequest): Promise<readonly CountedAccount[]> {
      let query = db
        .selectFrom('accounts')
        .leftJoin('operators', 'operators.account_id', 'accounts.id')
        .where('id', '!=', PUBLISHER_ID)
        .select([
          'id',
          'login',
          'created_at as createdAt',
          'suspended_at as suspendedAt',
          'operators.basis as operator',
        ])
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
      // The only LIKE wildcard that a login can contain is the underscore, which matches any character.
      if (login !== '') query = query.where('login', 'like', `%${login}%`)
      if (after !== undefined) query = query.where('id', '<', after)
      const rows = await query.orderBy('id', 'desc').limit(limit).execute()
      const issuers = await issuersOf(rows.map(({ id }) => id))
      return rows.map(({ contexts, machines, clusters, lastSeenAt, suspendedAt, ...account }) => ({
        ...account,
        suspendedAt: suspendedAt === null ? null : Number(suspendedAt),
        lastSeenAt: lastSeenAt === null ? null : Number(lastSeenAt),
        issuers: issuers.filter(({ accountId }) => accountId === account.id).map(({ issuer }) => issuer),
        contexts: Number(contexts),
        machines: Number(machines),
        clusters: Number(clusters),
      }))
    },
    /** @param hasFailed - only machines whose last apply failed */
    async machines(hasFailed: boolean, { after, limit }: PageRequest): Promise<readonly AdminMachine[]> {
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
    /** Returns the id and the owner's login of each cluster that may have machines in a cloud, oldest first. */
    deployedClusters: (): Promise<readonly { readonly cluster: string; readonly owner: string }[]> =>
      db
        .selectFrom('deployments')
        .innerJoin('accounts', 'accounts.id', 'deployments.owner_id')
        .select(['cluster_id as cluster', 'login as owner'])
        .where('deployments.state', '!=', 'ended')
        .orderBy('cluster_id')
        .execute(),
    /** Returns the sequence numbers that span the events from `since` (epoch ms) on; `first > last` if there are none. */
    async auditRange(since: number): Promise<{ readonly first: number; readonly last: number }> {
      const events = db.selectFrom('events').select('sequence').limit(1)
      const first = await events.where('at', '>=', since).orderBy('sequence').executeTakeFirst()
      const last = await events.orderBy('sequence', 'desc').executeTakeFirst()
      return { first: first?.sequence ?? Number.POSITIVE_INFINITY, last: last?.sequence ?? 0 }
    },
    /** Returns the events in an inclusive range, oldest first, without the agents' routine status reports. */
    async auditEvents(first: number, last: number): Promise<readonly AuditEvent[]> {
      const rows = await db
        .selectFrom('events')
        .leftJoin('accounts as actors', 'actors.id', 'events.actor')
        .leftJoin('accounts', 'accounts.id', 'events.account_id')
        .select(['sequence', 'at', 'type', 'actor', 'actors.login as actorLogin'])
        .select(['account_id as account', 'accounts.login as accountLogin', 'subject', 'data'])
        .where((eb) => eb.between('sequence', first, last))
        .where('type', 'not in', ['machine-status', 'cluster-mesh'])
        .where((eb) => eb('type', 'not in', ['deployment-changed', 'cloud-changed']).or('actor', 'not like', 'cld%'))
        .orderBy('sequence')
        .execute()
      return rows.map((row) => ({ ...row, ...decodeEvent(row) }))
    },
    async groups({ after, limit }: PageRequest): Promise<readonly AdminGroup[]> {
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
