import { ClusterId, ClusterVersion, ClusterVersionInfo } from '@muster/protocol/wire/clusters/clusters.ts'
import { PageQuery, pageOf } from '@muster/protocol/wire/common.ts'
import { VersionNumber } from '@muster/protocol/wire/contexts/contexts.ts'
import { Type } from 'typebox'
import { findReadableCluster } from '../../clusters/readable-cluster.ts'
import { accountOf } from '../../http/auth/guard.ts'
import { notFound } from '../../http/errors/api-error.ts'
import { needsAccount, problems, success } from '../../http/route-schemas.ts'
import type { App, Parts } from '../../parts.ts'
import { wireTime } from '../../wire-time.ts'

const tags = ['clusters']
const ById = Type.Object({ id: ClusterId })
const ByVersion = Type.Object({ id: ClusterId, version: VersionNumber })
const account = ['not-signed-in', 'scope-missing', 'cross-site', 'not-found'] as const

/** Registers the routes for the version history of cluster definitions. */
export function registerClusterVersionRoutes(app: App, { guards, store, paginate }: Parts): void {
  const onRequest = guards.account('clusters:read')
  const { read } = store

  app.get('/clusters/:id/versions', {
    onRequest,
    schema: {
      tags,
      operationId: 'listClusterVersions',
      summary: 'List the versions of a definition',
      ...needsAccount('clusters:read'),
      params: ById,
      querystring: PageQuery,
      response: {
        200: success(
          pageOf(ClusterVersionInfo),
          'Newest first. For another user’s cluster: the latest version, published versions, and versions that you copied.',
        ),
        ...problems(...account, 'invalid-cursor'),
      },
    },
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

  app.get('/clusters/:id/versions/:version', {
    onRequest,
    schema: {
      tags,
      operationId: 'getClusterVersion',
      summary: 'Get a version of a definition',
      ...needsAccount('clusters:read'),
      params: ByVersion,
      response: { 200: success(ClusterVersion, 'Versions are immutable.'), ...problems(...account) },
    },
    handler: async (request) => {
      const { id, version } = request.params
      const { versions, show } = await findReadableCluster(read, accountOf(request), id)
      const found = versions?.includes(version) === false ? undefined : await read.clusters.definition(id, version)
      if (found === undefined) throw notFound()
      return { version, createdAt: wireTime(found.createdAt), definition: show(found.content) }
    },
  })
}
