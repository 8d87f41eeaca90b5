import type { MachineAccess, OwnershipTransfer } from '@muster/protocol/wire/machine-access.ts'
import { prepareQuery } from './prepared-query.ts'
import type { Db } from './query.ts'

/** Whom a machine obeys beside its owner, as one of her clients has signed it. */
export interface StoredAccess {
  readonly statement: string
  /** What the statement says. */
  readonly list: MachineAccess
}

/** Somebody who wants to apply contexts to a machine, or to whom its owner has said no. */
export interface AccessRequest {
  readonly accountId: string
  /** Null while she waits. */
  readonly declinedAt: number | null
}

/** Whom machines obey beside their owner, and who has taken them over. */
export interface MachineAccessStore {
  of(machineId: string): Promise<StoredAccess | undefined>
  /** The statement, if it is above a version. */
  after(machineId: string, version: number): Promise<string | undefined>
  /** Takes the place of the version before. */
  set(access: StoredAccess): Promise<void>
  /** By machine; those without are left out. */
  ofAll(machineIds: readonly string[]): Promise<ReadonlyMap<string, MachineAccess>>
  /** Those who have asked to be let in since then, and after them those who were declined; at most so many, the oldest first. */
  requests(machineId: string, since: number, limit: number): Promise<readonly AccessRequest[]>
  /** Those of one account, by machine. */
  requestsOf(
    accountId: string,
    machineIds: readonly string[],
    since: number,
  ): Promise<ReadonlyMap<string, AccessRequest>>
  /** Notes that an account asks; again, it counts from now on. */
  request(machineId: string, accountId: string, at: number): Promise<void>
  /** Notes that the owner has said no, also to somebody who has not asked. It stays until she asks, or is let in. */
  decline(machineId: string, accountId: string, at: number): Promise<void>
  endRequests(machineId: string, accountIds: readonly string[]): Promise<void>
  /** Of those who wait. */
  deleteRequestsBefore(at: number): Promise<void>
  /** What a machine has to hear that has another owner. */
  transfer(machineId: string): Promise<OwnershipTransfer | undefined>
  /** Keeps it for the machine, whose guests lose their access. */
  beginHandOver(machineId: string, transfer: OwnershipTransfer): Promise<void>
  endHandOver(machineId: string): Promise<void>
}

/** Creates the queries. */
export function createMachineAccessStore(db: Db): MachineAccessStore {
  const after = prepareQuery(db, (machineId: string, version: number) =>
    db
      .selectFrom('machine_access')
      .select('statement')
      .where('machine_id', '=', machineId)
      .where('version', '>', version),
  )
  const save = async (
    machineId: string,
    accountId: string,
    times: { asked_at: number; declined_at: number | null },
  ) => {
    await db
      .insertInto('access_requests')
      .values({ machine_id: machineId, account_id: accountId, ...times })
      .onConflict((conflict) => conflict.columns(['machine_id', 'account_id']).doUpdateSet(times))
      .execute()
  }
  const requestsSince = (since: number) =>
    db
      .selectFrom('access_requests')
      .select(['machine_id', 'account_id as accountId', 'declined_at as declinedAt'])
      .where((eb) => eb.or([eb('asked_at', '>=', since), eb('declined_at', 'is not', null)]))
  const endHandOver = async (machineId: string) => {
    await db.deleteFrom('machine_hand_overs').where('machine_id', '=', machineId).execute()
  }
  return {
    async of(machineId) {
      const query = db.selectFrom('machine_access').select(['statement', 'list']).where('machine_id', '=', machineId)
      const row = await query.executeTakeFirst()
      return row === undefined ? undefined : { statement: row.statement, list: JSON.parse(row.list) }
    },
    after: async (machineId, version) => (await after(machineId, version))[0]?.statement,
    async set({ statement, list }) {
      const values = { version: list.version, statement, list: JSON.stringify(list) }
      await db
        .insertInto('machine_access')
        .values({ machine_id: list.machineId, ...values })
        .onConflict((conflict) => conflict.column('machine_id').doUpdateSet(values))
        .execute()
    },
    async ofAll(machineIds) {
      if (machineIds.length === 0) return new Map()
      const query = db.selectFrom('machine_access').select(['machine_id', 'list'])
      const rows = await query.where('machine_id', 'in', [...machineIds]).execute()
      return new Map(rows.map(({ machine_id, list }) => [machine_id, JSON.parse(list)]))
    },
    async requests(machineId, since, limit) {
      const rows = await requestsSince(since)
        .where('machine_id', '=', machineId)
        .orderBy((eb) => eb('declined_at', 'is not', null))
        .orderBy('asked_at')
        .orderBy('account_id')
        .limit(limit)
        .execute()
      return rows.map(({ machine_id: _id, ...request }) => request)
    },
    async requestsOf(accountId, machineIds, since) {
      if (machineIds.length === 0) return new Map()
      const query = requestsSince(since)
        .where('account_id', '=', accountId)
        .where('machine_id', 'in', [...machineIds])
      return new Map((await query.execute()).map(({ machine_id, ...request }) => [machine_id, request]))
    },
    request: (machineId, accountId, at) => save(machineId, accountId, { asked_at: at, declined_at: null }),
    decline: (machineId, accountId, at) => save(machineId, accountId, { asked_at: at, declined_at: at }),
    async endRequests(machineId, accountIds) {
      if (accountIds.length === 0) return
      const query = db.deleteFrom('access_requests').where('machine_id', '=', machineId)
      await query.where('account_id', 'in', [...accountIds]).execute()
    },
    async deleteRequestsBefore(at) {
      await db.deleteFrom('access_requests').where('asked_at', '<', at).where('declined_at', 'is', null).execute()
    },
    async transfer(machineId) {
      const query = db.selectFrom('machine_hand_overs').select(['offer as accessList', 'take_over as takeOver'])
      return await query.where('machine_id', '=', machineId).executeTakeFirst()
    },
    async beginHandOver(machineId, { accessList, takeOver }) {
      await endHandOver(machineId)
      await db.deleteFrom('machine_access').where('machine_id', '=', machineId).execute()
      await db.deleteFrom('access_requests').where('machine_id', '=', machineId).execute()
      const row = { machine_id: machineId, offer: accessList, take_over: takeOver }
      await db.insertInto('machine_hand_overs').values(row).execute()
    },
    endHandOver,
  }
}
