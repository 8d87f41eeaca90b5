import { CLUSTER_ENDPOINTS } from '@muster/protocol/api/endpoints/clusters.ts'
import { findCloudUser } from '../../clouds/access.ts'
import { findAdministered, readClusterClouds } from '../../clusters/administrators.ts'
import { accountOf } from '../../http/auth/guard.ts'
import { createRouter } from '../../http/router.ts'
import type { App, Parts } from '../../parts.ts'
import { findCluster } from './clusters.ts'

/** Registers the routes that are needed to name co-administrators, and for them to plan a deployment. */
export function registerAdministratorRoutes(app: App, parts: Parts): void {
  const { read } = parts.store

  const route = createRouter(app, parts, 'clusters')

  route(CLUSTER_ENDPOINTS.userKeys, {
    response: 'The owner should compare the keys with the user before she signs them.',
    errors: ['not-found', 'unknown-person'],
    handler: async (request) => {
      await findCluster(read, request, request.params.id)
      return await findCloudUser(parts, accountOf(request), request.query.with)
    },
  })

  route(CLUSTER_ENDPOINTS.clouds, {
    response: 'Named as the cluster’s owner names them.',
    errors: ['not-found'],
    handler: async (request) => {
      const cluster = await findAdministered(read, accountOf(request), request.params.id)
      return { items: [...(await readClusterClouds(read, cluster, parts.clock.now()))] }
    },
  })
}
