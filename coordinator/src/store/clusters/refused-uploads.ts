import { prepareQuery } from '../database/prepared-query.ts'
import type { Db } from '../query.ts'

/** A deployment that an agent has, and that the coordinator could not store when the agent uploaded it. */
export interface RefusedUpload {
  readonly cloudId: string
  readonly clusterId: string
  /** Hash of the signed deployment. */
  readonly digest: string
  /** The cluster's name and owner as the upload states them; null if it is unreadable. */
  readonly name: string | null
  readonly ownerId: string | null
  /** A user-facing sentence. */
  readonly reason: string
  readonly refusedAt: number
  /** When the upload is requested again, in epoch ms; null for never. */
  readonly retryAt: number | null
}

/** Queries for refused uploads. A row exists only while the agent has that deployment. */
export function createRefusedUploadStore(db: Db) {
  const select = (cloudId: string) =>
    db
      .selectFrom('refused_uploads')
      .select(['cloud_id as cloudId', 'cluster_id as clusterId', 'digest', 'name', 'owner_id as ownerId', 'reason'])
      .select(['refused_at as refusedAt', 'retry_at as retryAt'])
      .where('cloud_id', '=', cloudId)
  return {
    ofCloud: prepareQuery(db, (cloudId: string) => select(cloudId).orderBy('cluster_id')),
    find: (cloudId: string, clusterId: string): Promise<RefusedUpload | undefined> =>
      select(cloudId).where('cluster_id', '=', clusterId).executeTakeFirst(),
    async save({ cloudId, clusterId, ownerId, refusedAt, retryAt, ...rest }: RefusedUpload): Promise<void> {
      const values = { ...rest, owner_id: ownerId, retry_at: retryAt }
      await db
        .insertInto('refused_uploads')
        .values({ cloud_id: cloudId, cluster_id: clusterId, refused_at: refusedAt, ...values })
        .onConflict((conflict) => conflict.columns(['cloud_id', 'cluster_id']).doUpdateSet(values))
        .execute()
    },
    async remove(cloudId: string, clusterId: string): Promise<void> {
      await db
        .deleteFrom('refused_uploads')
        .where('cloud_id', '=', cloudId)
        .where('cluster_id', '=', clusterId)
        .execute()
    },
    /** Has the uploads of an account's clusters requested again. @returns the ids of the clouds that have them */
    async retryOf(ownerId: string): Promise<readonly string[]> {
      const query = db.selectFrom('refused_uploads').select('cloud_id').distinct().where('owner_id', '=', ownerId)
      const clouds = await query.execute()
      if (clouds.length > 0) {
        await db.updateTable('refused_uploads').set({ retry_at: 0 }).where('owner_id', '=', ownerId).execute()
      }
      return clouds.map((row) => row.cloud_id)
    },
  }
}
