import type { DeviceKind } from '@muster/protocol/wire/accounts/accounts.ts'
import type { Db } from '../query.ts'

/** A pending device sign-in of a CLI, browser or command. */
export interface StoredDevice {
  readonly deviceCodeHash: string
  readonly userCode: string
  readonly kind: DeviceKind
  readonly clientName: string
  readonly requestedFrom: string
  /** Network of that address. */
  readonly network: string
  readonly intervalMs: number
  readonly lastPolledAt: number | null
  readonly approvedBy: string | null
  readonly expiresAt: number
}

const COLUMNS = [
  'device_code_hash as deviceCodeHash',
  'user_code as userCode',
  'kind',
  'client_name as clientName',
  'requested_from as requestedFrom',
  'network',
  'interval_ms as intervalMs',
  'last_polled_at as lastPolledAt',
  'approved_by as approvedBy',
  'expires_at as expiresAt',
] as const

/** Queries for pending device sign-ins. */
export function createDeviceStore(db: Db) {
  return {
    /** @returns false when the user code is in use */
    async insert(device: StoredDevice): Promise<boolean> {
      const result = await db
        .insertInto('device_authorizations')
        .values({
          device_code_hash: device.deviceCodeHash,
          user_code: device.userCode,
          kind: device.kind,
          client_name: device.clientName,
          requested_from: device.requestedFrom,
          network: device.network,
          interval_ms: device.intervalMs,
          last_polled_at: device.lastPolledAt,
          approved_by: device.approvedBy,
          expires_at: device.expiresAt,
        })
        .onConflict((conflict) => conflict.doNothing())
        .executeTakeFirst()
      return (result.numInsertedOrUpdatedRows ?? 0n) > 0n
    },
    byDeviceCode: (kinds: readonly DeviceKind[], hash: string, now: number): Promise<StoredDevice | undefined> =>
      db
        .selectFrom('device_authorizations')
        .select(COLUMNS)
        .where('device_code_hash', '=', hash)
        .where('kind', 'in', kinds)
        .where('expires_at', '>', now)
        .executeTakeFirst(),
    /** Only those not yet approved. */
    pendingByUserCode: (userCode: string, now: number): Promise<StoredDevice | undefined> =>
      db
        .selectFrom('device_authorizations')
        .select(COLUMNS)
        .where('user_code', '=', userCode)
        .where('approved_by', 'is', null)
        .where('expires_at', '>', now)
        .executeTakeFirst(),
    /** @returns false if it was already approved or removed */
    async approve(userCode: string, accountId: string, now: number): Promise<boolean> {
      const result = await db
        .updateTable('device_authorizations')
        .set({ approved_by: accountId })
        .where('user_code', '=', userCode)
        .where('approved_by', 'is', null)
        .where('expires_at', '>', now)
        .executeTakeFirst()
      return result.numUpdatedRows > 0n
    },
    async polled(hash: string, at: number, intervalMs: number): Promise<void> {
      await db
        .updateTable('device_authorizations')
        .set({ last_polled_at: at, interval_ms: intervalMs })
        .where('device_code_hash', '=', hash)
        .execute()
    },
    async remove(hash: string): Promise<boolean> {
      const removed = await db
        .deleteFrom('device_authorizations')
        .where('device_code_hash', '=', hash)
        .executeTakeFirst()
      return removed.numDeletedRows > 0n
    },
    /**
     * Evicts unapproved codes until fewer than `max` remain. It takes the oldest from the busiest network, so that a
     * flood from elsewhere cannot evict a code that a user is about to approve.
     */
    async evictForNewcomer(max: number): Promise<void> {
      const row = await db
        .selectFrom('device_authorizations')
        .select((eb) => eb.fn.countAll<number>().as('count'))
        .executeTakeFirstOrThrow()
      const excess = Number(row.count) - max + 1
      if (excess <= 0) return
      const fullest = db
        .selectFrom('device_authorizations')
        .select('network')
        .where('approved_by', 'is', null)
        .groupBy('network')
        .orderBy((eb) => eb.fn.countAll(), 'desc')
        .limit(1)
      const oldest = db
        .selectFrom('device_authorizations')
        .select('device_code_hash')
        .where('approved_by', 'is', null)
        .where('network', 'in', fullest)
        .orderBy('expires_at')
        .limit(excess)
      await db.deleteFrom('device_authorizations').where('device_code_hash', 'in', oldest).execute()
    },
    /** Deletes the codes that this account approved but that were never redeemed. */
    async removeApprovedBy(accountId: string): Promise<void> {
      await db.deleteFrom('device_authorizations').where('approved_by', '=', accountId).execute()
    },
    async deleteExpired(now: number): Promise<number> {
      const removed = await db.deleteFrom('device_authorizations').where('expires_at', '<=', now).executeTakeFirst()
      return Number(removed.numDeletedRows)
    },
  }
}
