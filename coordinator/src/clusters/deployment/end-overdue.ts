import { ApiError } from '../../http/errors/api-error.ts'
import type { Parts } from '../../parts.ts'
import { undeployCluster } from './undeploy.ts'

/** Clusters read per query. */
const BATCH = 100

/**
 * Undeploys the clusters whose `endsAt` has passed, so that they can be deleted. Their agents delete the machines
 * independently, by the same rule. A cluster that cannot be signed is retried in the next round and does not block the
 * others.
 */
export async function endOverdueClusters(parts: Parts): Promise<void> {
  const { store, clock } = parts
  const now = clock.now()
  let last: string | undefined = ''
  while (last !== undefined) {
    const overdue = await store.read.deployments.overdue(now, last, BATCH)
    for (const clusterId of overdue) await endOverdue(parts, clusterId)
    last = overdue.at(-1)
  }
}

async function endOverdue(parts: Parts, clusterId: string): Promise<void> {
  try {
    await parts.store.write(async (tx) => {
      const cluster = await tx.clusters.byId(clusterId)
      if (cluster !== undefined) await undeployCluster(parts, tx, cluster, [])
    })
  } catch (error) {
    if (!(error instanceof ApiError)) throw error
    parts.log.warn({ clusterId, code: error.code }, 'failed to undeploy an expired cluster')
  }
}
