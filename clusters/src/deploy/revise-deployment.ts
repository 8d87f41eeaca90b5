import { ApiError } from '@muster/protocol/api/api-error.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { CallOptions } from '@muster/protocol/api/requester.ts'
import type { Deployment, DeploymentChange } from '@muster/protocol/wire/clusters/deployments.ts'

/** Maximum number of attempts when concurrent changes conflict. */
const MAX_ATTEMPTS = 5

/**
 * Updates a deployment with a read-modify-write loop that retries on conflict.
 *
 * @param change - called once per attempt
 */
export async function reviseDeployment(
  api: ApiClient,
  clusterId: string,
  change: (current: Deployment) => Omit<DeploymentChange, 'after'>,
  options: CallOptions,
): Promise<Deployment> {
  for (let attempt = 1; ; attempt += 1) {
    const current = await api.clusters.deployment(clusterId, options)
    const request = change(current)
    try {
      return await api.clusters.revise(clusterId, { after: current.revision, ...request }, options)
    } catch (error) {
      const isConflict = error instanceof ApiError && error.code === 'deployment-changed'
      if (!isConflict || attempt >= MAX_ATTEMPTS) throw error
    }
  }
}
