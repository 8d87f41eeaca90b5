import { ApiError } from '@muster/protocol/api/api-error.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { CallOptions } from '@muster/protocol/api/requester.ts'
import type { Deployment, DeploymentChange } from '@muster/protocol/wire/deployments.ts'

/** Changes of others that are waited out, one after the other. */
const MAX_TRIES = 5

/** Changes what a cluster has now, whoever else changes it at the same time. @param change - may be asked several times */
export async function reviseDeployment(
  api: ApiClient,
  clusterId: string,
  change: (seen: Deployment) => Omit<DeploymentChange, 'after'>,
  options: CallOptions,
): Promise<Deployment> {
  for (let tries = 1; ; tries += 1) {
    const seen = await api.clusters.deployment(clusterId, options)
    const wish = change(seen)
    try {
      return await api.clusters.revise(clusterId, { after: seen.revision, ...wish }, options)
    } catch (error) {
      const isOutrun = error instanceof ApiError && error.code === 'deployment-changed'
      if (!isOutrun || tries >= MAX_TRIES) throw error
    }
  }
}
