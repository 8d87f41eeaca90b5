import type { Deployment, DesiredState } from '@muster/protocol/wire/clusters/deployments.ts'
import type { Db } from '../query.ts'

/** A cluster's latest revision, and what has happened to it since it was signed. The large texts are read separately. */
export interface StoredDeployment {
  readonly clusterId: string
  readonly ownerId: string
  readonly revision: number
  /** Hash of the signed deployment. */
  readonly digest: string
  readonly state: Deployment['state']
  /** Whether agents delete the machines. It is false in an `ended` deployment whose clouds were only written off. */
  readonly isFinal: boolean
  readonly definitionVersion: number
  readonly changedAt: number
  /** When the machines are deleted automatically, in epoch ms; null for never. */
  readonly endsAt: number | null
  /** The signed state. It is for display only. */
  readonly desired: DesiredState
}

/** The texts that a client has submitted, and that are sent to agents. */
export interface DeploymentTexts {
  /** Signed `DeploymentClaims`. */
  readonly deployment: string
  /** Signed `DefinitionClaims`. */
  readonly definition: string
  /** The whole definition as JSON. */
  readonly document: string
  /** Encrypted contexts and secrets. Only an ending or abandoned deployment can lack them. */
  readonly bundle: string | null
}

/** Queries for deployments. Each cluster has one, which each new revision overwrites. */
export function createDeploymentStore(db: Db) {
  const removeAbandoned = async () => {
    await db
      .deleteFrom('deployments')
      .where('state', '=', 'ended')
      .where(({ not, exists, selectFrom }) =>
        not(exists(selectFrom('clusters').select('id').whereRef('id', '=', 'deployments.cluster_id'))),
      )
      .where(({ not, exists, selectFrom }) =>
        not(
          exists(
            selectFrom('deployed_clouds')
              .select('cloud_id')
              .whereRef('deployed_clouds.cluster_id', '=', 'deployments.cluster_id'),
          ),
        ),
      )
      .execute()
  }
  return {
    async find(clusterId: string): Promise<StoredDeployment | undefined> {
      const row = await db
        .selectFrom('deployments')
        .select(['owner_id', 'revision', 'digest', 'state', 'is_final', 'definition_version', 'changed_at', 'ends_at'])
        .select(['desired'])
        .where('cluster_id', '=', clusterId)
        .executeTakeFirst()
      if (row === undefined) return undefined
      return {
        clusterId,
        ownerId: row.owner_id,
        revision: row.revision,
        digest: row.digest,
        state: row.state,
        isFinal: row.is_final === 1,
        definitionVersion: row.definition_version,
        changedAt: row.changed_at,
        endsAt: row.ends_at,
        desired: JSON.parse(row.desired),
      }
    },
    texts: (clusterId: string): Promise<DeploymentTexts | undefined> =>
      db
        .selectFrom('deployments')
        .select(['signed as deployment', 'definition', 'document', 'bundle'])
        .where('cluster_id', '=', clusterId)
        .executeTakeFirst(),
    /** Stores a new revision. */
    async save(stored: StoredDeployment, { deployment: signed, ...texts }: DeploymentTexts): Promise<void> {
      const row = toRow(stored)
      const all = [row.desired, signed, texts.definition, texts.document, texts.bundle ?? '']
      const values = {
        ...row,
        signed,
        ...texts,
        size_bytes: all.reduce((sum, text) => sum + Buffer.byteLength(text), 0),
      }
      await db
        .insertInto('deployments')
        .values({ cluster_id: stored.clusterId, ...values })
        .onConflict((conflict) => conflict.column('cluster_id').doUpdateSet(values))
        .execute()
    },
    /** Updates everything but the texts. */
    async update(stored: StoredDeployment): Promise<void> {
      await db.updateTable('deployments').set(toRow(stored)).where('cluster_id', '=', stored.clusterId).execute()
    },
    async setState(clusterId: string, state: StoredDeployment['state']): Promise<void> {
      await db.updateTable('deployments').set({ state }).where('cluster_id', '=', clusterId).execute()
    },
    /**
     * Returns the ids of up to `limit` running clusters whose end time has passed, sorted.
     *
     * @param after - the last id of the previous page
     */
    async overdue(now: number, after: string, limit: number): Promise<readonly string[]> {
      const rows = await db
        .selectFrom('deployments')
        .select('cluster_id')
        .where('state', '=', 'running')
        .where('ends_at', '<=', now)
        .where('cluster_id', '>', after)
        .orderBy('cluster_id')
        .limit(limit)
        .execute()
      return rows.map((row) => row.cluster_id)
    },
    /** Names of an account's clusters that may have machines. */
    async liveOf(ownerId: string): Promise<readonly string[]> {
      const rows = await db
        .selectFrom('deployments')
        .innerJoin('clusters', 'clusters.id', 'deployments.cluster_id')
        .select('clusters.name')
        .where('deployments.owner_id', '=', ownerId)
        .where('state', '!=', 'ended')
        .orderBy('clusters.name')
        .execute()
      return rows.map(({ name }) => name)
    },
    /** Trims a deleted cluster's deployment to what a written-off agent needs if it comes back. */
    async abandon(clusterId: string): Promise<void> {
      await db
        .updateTable('deployments')
        .set((eb) => ({ bundle: null, size_bytes: eb('size_bytes', '-', eb.fn<number>('length', ['bundle'])) }))
        .where('cluster_id', '=', clusterId)
        .where('bundle', 'is not', null)
        .execute()
      await removeAbandoned()
    },
    /** Deletes ended deployments that no cluster or agent refers to. */
    removeAbandoned,
  }
}

function toRow(deployment: StoredDeployment) {
  return {
    owner_id: deployment.ownerId,
    revision: deployment.revision,
    digest: deployment.digest,
    state: deployment.state,
    is_final: deployment.isFinal ? 1 : 0,
    definition_version: deployment.definitionVersion,
    changed_at: deployment.changedAt,
    ends_at: deployment.endsAt,
    desired: JSON.stringify(deployment.desired),
  }
}
