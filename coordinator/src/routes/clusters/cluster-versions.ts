import { CLUSTER_ENDPOINTS } from '@muster/protocol/api/endpoints/clusters.ts'
import { findReadableCluster } from '../../clusters/readable-cluster.ts'
import { accountOf } from '../../http/auth/guard.ts'
import { notFound } from '../../http/errors/api-error.ts'
import { createRouter } from '../../http/router.ts'
import type { App, Parts } from '../../parts.ts'
import { wireTime } from '../../wire-time.ts'

/** Registers the routes for the version history of cluster definitions. */
export function registerClusterVersionRoutes(app: App, parts: Parts): void {
  const { store, paginate } = parts
  const { read } = store

  const route = createRouter(app, parts, 'clusters')

  route(CLUSTER_ENDPOINTS.listVersions, {
    response:
      'Newest first. For another user’s cluster: the latest version, published versions, and versions that you copied.',
    errors: ['not-found', 'invalid-cursor'],
    handler: async (request, reply) => {
      const { id } = request.params
      const { versions } = await findReadableCluster(read, accountOf(request), id)
      return paginate(request, reply, {
        scope: ['cluster-versions', id],
        query: request.query,
        read: (page) => read.clusters.versions(id, page, versions),
        keyOf: ({ version }) => String(version),
        present: async (found) => found.map(({ version, createdAt }) => ({ version, createdAt: wireTime(createdAt) })),
      })
    },
  })

  route(CLUSTER_ENDPOINTS.version, {
    response: 'Versions are immutable.',
    errors: ['not-found'],
    handler: async (request) => {
      const { id, version } = request.params
      const { versions, show } = await findReadableCluster(read, accountOf(request), id)
      const found = versions?.includes(version) === false ? undefined : await read.clusters.definition(id, version)
      if (found === undefined) throw notFound()
      return { version, createdAt: wireTime(found.createdAt), definition: show(found.content) }
    },
  })
}
