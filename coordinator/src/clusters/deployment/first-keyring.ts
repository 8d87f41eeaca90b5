import { ApiError } from '../../http/errors/api-error.ts'
import type { Parts } from '../../parts.ts'
import type { Transaction } from '../../store/store.ts'
import { reviseDeployment } from './change.ts'

/**
 * Re-signs an account's running deployments with its first keyring. Agents accept a first keyring only as part of a
 * deployment, and clusters deployed by a script were signed without one.
 */
export async function distributeFirstKeyring(parts: Parts, tx: Transaction, ownerId: string): Promise<void> {
  for (const id of await tx.deployments.runningOf(ownerId)) {
    const [cluster, deployment] = [await tx.clusters.byId(id), await tx.deployments.find(id)]
    if (cluster === undefined || deployment === undefined) continue
    try {
      await reviseDeployment(parts, tx, cluster, deployment)
    } catch (error) {
      // A cluster that cannot be signed now (for example after a key change) gets the keyring with its next deployment.
      if (!(error instanceof ApiError)) throw error
    }
  }
}
