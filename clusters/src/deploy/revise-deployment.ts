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
  change: (seen: Deployment) => Omit<DeploymentChange, 'after'>,
  options: CallOptions,
): Promise<Deployment> {
  for (let tries = 1; ; tries += 1) {
    const seen = await api.clusters.deployment(clusterId, options)
    const request = change(seen)
    try {
      return await api.clusters.revise(clusterId, { after: seen.revision, ...request }, options)
    } catch (error) {
      const isConflict = error instanceof ApiError && error.code === 'deployment-changed'
      if (!isConflict || tries >= MAX_ATTEMPTS) throw error
    }
  }
}
