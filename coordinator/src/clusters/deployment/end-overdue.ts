import type { Parts } from '../../parts.ts'
import { settleDeployment, stateWhen, updateDeployment } from './settle.ts'

/** Clusters read per query. */
const BATCH = 100

/**
 * Marks the clusters whose `endsAt` has passed as ending. This needs no signature: their agents delete the machines on
 * their own, by the same rule.
 */
export async function endOverdueClusters(parts: Parts): Promise<void> {
  const { store, clock } = parts
  const now = clock.now()
  let last: string | undefined = ''
  while (last !== undefined) {
    const overdue = await store.read.deployments.overdue(now, last, BATCH)
    for (const clusterId of overdue) await endOverdue(parts, clusterId, now)
    last = overdue.at(-1)
  }
}

function endOverdue(parts: Parts, clusterId: string, now: number): Promise<void> {
  return parts.store.write(async (tx) => {
    const deployment = await tx.deployments.find(clusterId)
    // The owner may have deployed a later end in the meantime.
    if (deployment?.state !== 'running' || deployment.endsAt === null || deployment.endsAt > now) return
    await updateDeployment(tx, { ...deployment, ...stateWhen(true, deployment), changedAt: now })
    await settleDeployment(parts, tx, clusterId, deployment.ownerId)
  })
}
