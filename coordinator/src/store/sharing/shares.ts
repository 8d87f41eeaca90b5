import { RIGHTS, type Right } from '@muster/protocol/wire/accounts/sharing.ts'
import type { Access } from '../../access.ts'
import type { Db } from '../query.ts'

/** A right to a resource, granted to a user or group. */
export interface StoredShare {
  /** Id of an account or group. */
  readonly audience: string
  readonly right: Right
  readonly sharedAt: number
}

/** Filters a list by owner. */
export interface OwnerFilter {
  /** `others`: accessible resources of other users. A login: that user's resources. @default the caller's own */
  readonly from?: 'others' | { readonly login: string }
}

/** Queries for the shares of all kinds of resources, by resource id. */
export function createShareStore(db: Db) {
  async function removeWith(audience: string): Promise<void> {
    await db.deleteFrom('shares').where('audience', '=', audience).execute()
  }

  return {
    /** Returns a resource's shares, oldest first. */
    async of(resourceId: string): Promise<readonly StoredShare[]> {
      const query = db.selectFrom('shares').select(['audience', 'granted as right', 'shared_at as sharedAt'])
      return query.where('thing_id', '=', resourceId).orderBy('shared_at').orderBy('audience').execute()
    },
    /** Returns those of the resources that are shared with one of these rights. */
    async allowing(resourceIds: readonly string[], rights: readonly Right[]): Promise<readonly string[]> {
      if (resourceIds.length === 0) return []
      const query = db.selectFrom('shares').select('thing_id').distinct().where('thing_id', 'in', resourceIds)
      return (await query.where('granted', 'in', rights).execute()).map(({ thing_id }) => thing_id)
    },
    /** Creates or replaces the share for an audience. */
    async set(resourceId: string, { audience, right, sharedAt }: StoredShare): Promise<void> {
      const changed = { granted: right, shared_at: sharedAt }
      await db
        .insertInto('shares')
        .values({ thing_id: resourceId, audience, ...changed })
        .onConflict((conflict) => conflict.columns(['thing_id', 'audience']).doUpdateSet(changed))
        .execute()
    },
    /** @returns false when there was none */
    async end(resourceId: string, audience: string): Promise<boolean> {
      const query = db.deleteFrom('shares').where('thing_id', '=', resourceId).where('audience', '=', audience)
      return (await query.executeTakeFirst()).numDeletedRows > 0n
    },
    async endAll(resourceId: string): Promise<void> {
      await db.deleteFrom('shares').where('thing_id', '=', resourceId).execute()
    },
    /** Deletes the shares of an account's resources, and the shares with the account and its groups. */
    async removeOfAccount(accountId: string): Promise<void> {
      for (const kind of ['contexts', 'clusters', 'clouds', 'machines'] as const) {
        const things = db.selectFrom(kind).select('id').where('owner_id', '=', accountId)
        await db.deleteFrom('shares').where('thing_id', 'in', things).execute()
      }
      const groups = db.selectFrom('groups').select('id').where('owner_id', '=', accountId)
      await db.deleteFrom('shares').where('audience', 'in', groups).execute()
      await removeWith(accountId)
    },
    /** Deletes all shares with a user or group. */
    removeWith,
    /** Groups of an identity provider with which anything is shared, as `PROVIDER:NAME`. */
    async audiencesOf(provider: string): Promise<readonly string[]> {
      const query = db.selectFrom('shares').select('audience').distinct().where('audience', 'like', `${provider}:%`)
      return (await query.execute()).map(({ audience }) => audience)
    },
    /** Returns each resource's strongest share with one of these audiences. The earlier audience wins a tie. */
    async strongest(
      resourceIds: readonly string[],
      audiences: readonly string[],
    ): Promise<ReadonlyMap<string, Pick<StoredShare, 'audience' | 'right'>>> {
      if (resourceIds.length === 0 || audiences.length === 0) return new Map()
      const query = db.selectFrom('shares').select(['thing_id', 'audience', 'granted as right'])
      const found = await query.where('thing_id', 'in', resourceIds).where('audience', 'in', audiences).execute()
      // The strongest comes last, so it overwrites the others.
      const rank = ({ audience, right }: Pick<StoredShare, 'audience' | 'right'>) =>
        RIGHTS.indexOf(right) * audiences.length - audiences.indexOf(audience)
      const ordered = found.toSorted((one, other) => rank(one) - rank(other))
      return new Map(ordered.map(({ thing_id, ...share }) => [thing_id, share]))
    },
    /**
     * Counts the paired and cluster machines on which other users run each of these contexts. Market statistics are
     * opt-in, so for a context that was ever listed, only members of the Muster groups that it is shared with count.
     * A direct share does not: it needs no consent, and would reveal whether any given user runs the context.
     */
    async countMachines(ownerId: string, contextIds: readonly string[]): Promise<ReadonlyMap<string, number>> {
      if (contextIds.length === 0) return new Map()
      const rows = await selectSharedUse(db, ownerId, contextIds).execute()
      return new Map(rows.map(({ context_id, machines }) => [context_id ?? '', Number(machines)]))
    },
  }
}

function selectSharedUse(db: Db, ownerId: string, contextIds: readonly string[]) {
  const paired = db
    .selectFrom('machines')
    .select((eb) => ['context_id', 'owner_id', eb.lit<number>(1).as('machines')])
    .where('context_id', 'in', contextIds)
  const inClusters = db
    .selectFrom('deployed_contexts')
    .innerJoin('deployments', 'deployments.cluster_id', 'deployed_contexts.cluster_id')
    .select(['context_id', 'owner_id', 'deployed_contexts.machines as machines'])
    .where('context_id', 'in', contextIds)
  return db
    .selectFrom(paired.unionAll(inClusters).as('uses'))
    .select((eb) => ['context_id', eb.fn.sum<number>('machines').as('machines')])
    .where('uses.owner_id', '!=', ownerId)
    .where((eb) => {
      const listing = eb.selectFrom('market_entries').select('id').whereRef('id', '=', 'uses.context_id')
      const members = eb
        .selectFrom('shares')
        .innerJoin('group_members', 'group_members.group_id', 'shares.audience')
        .select('account_id')
        .whereRef('thing_id', '=', 'uses.context_id')
      return eb.or([eb.not(eb.exists(listing)), eb('uses.owner_id', 'in', members)])
    })
    .groupBy('context_id')
}

/** Selects the ids of other users' resources that are accessible. */
export function sharedResourceIds(db: Db, { audiences, rights }: Pick<Access, 'audiences' | 'rights'>) {
  return db.selectFrom('shares').select('thing_id').where('audience', 'in', audiences).where('granted', 'in', rights)
}
