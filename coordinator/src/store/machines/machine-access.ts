import type { MachineAccess, OwnershipTransfer } from '@muster/protocol/wire/machines/machine-access.ts'
import { prepareQuery } from '../database/prepared-query.ts'
import type { Db } from '../query.ts'

/** A machine's guest list, signed by one of the owner's clients. */
export interface StoredAccess {
  readonly statement: string
  /** The decoded statement. */
  readonly list: MachineAccess
}

/** A user's pending or declined request to apply contexts to a machine. */
export interface AccessRequest {
  readonly accountId: string
  /** Null while the request is pending. */
  readonly declinedAt: number | null
}

/** Queries for machines' guest lists, access requests and ownership transfers. */
export interface MachineAccessStore {
  of(machineId: string): Promise<StoredAccess | undefined>
  /** Returns the statement if it is newer than `version`. */
  after(machineId: string, version: number): Promise<string | undefined>
  /** Replaces the previous version. */
  set(access: StoredAccess): Promise<void>
  /** Returns the lists by machine id. Machines without one are omitted. */
  ofAll(machineIds: readonly string[]): Promise<ReadonlyMap<string, MachineAccess>>
  /** Returns up to `limit` requests: pending ones made since `since`, then declined ones, each oldest first. */
  requests(machineId: string, since: number, limit: number): Promise<readonly AccessRequest[]>
  /** Returns one account's requests by machine id. */
  requestsOf(
    accountId: string,
    machineIds: readonly string[],
    since: number,
  ): Promise<ReadonlyMap<string, AccessRequest>>
  /** Records a request. Repeating it resets its time. */
  request(machineId: string, accountId: string, at: number): Promise<void>
  /** Records a decline, even without a request. It remains until the user requests again or is granted access. */
  decline(machineId: string, accountId: string, at: number): Promise<void>
  endRequests(machineId: string, accountIds: readonly string[]): Promise<void>
  /** Deletes pending requests older than `at`. */
  deleteRequestsBefore(at: number): Promise<void>
  /** Returns the proof of a transfer that the machine has not confirmed yet. */
  transfer(machineId: string): Promise<OwnershipTransfer | undefined>
  /** Stores the proof for the machine, and deletes its guest list and access requests. */
  beginTransfer(machineId: string, transfer: OwnershipTransfer): Promise<void>
  endTransfer(machineId: string): Promise<void>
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
    times: { requested_at: number; declined_at: number | null },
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
      .where((eb) => eb.or([eb('requested_at', '>=', since), eb('declined_at', 'is not', null)]))
  const endTransfer = async (machineId: string) => {
    await db.deleteFrom('machine_transfers').where('machine_id', '=', machineId).execute()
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
        .orderBy('requested_at')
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
    request: (machineId, accountId, at) => save(machineId, accountId, { requested_at: at, declined_at: null }),
    decline: (machineId, accountId, at) => save(machineId, accountId, { requested_at: at, declined_at: at }),
    async endRequests(machineId, accountIds) {
      if (accountIds.length === 0) return
      const query = db.deleteFrom('access_requests').where('machine_id', '=', machineId)
      await query.where('account_id', 'in', [...accountIds]).execute()
    },
    async deleteRequestsBefore(at) {
      await db.deleteFrom('access_requests').where('requested_at', '<', at).where('declined_at', 'is', null).execute()
    },
    async transfer(machineId) {
      const query = db.selectFrom('machine_transfers').select(['access_list as accessList', 'take_over as takeOver'])
      return await query.where('machine_id', '=', machineId).executeTakeFirst()
    },
    async beginTransfer(machineId, { accessList, takeOver }) {
      await endTransfer(machineId)
      await db.deleteFrom('machine_access').where('machine_id', '=', machineId).execute()
      await db.deleteFrom('access_requests').where('machine_id', '=', machineId).execute()
      const row = { machine_id: machineId, access_list: accessList, take_over: takeOver }
      await db.insertInto('machine_transfers').values(row).execute()
    },
    endTransfer,
  }
}
