import { Login } from '@muster/protocol/wire/accounts/accounts.ts'
import { FoundUser } from '@muster/protocol/wire/clusters/cloud-access.ts'
import { Cloud } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import { ClusterId } from '@muster/protocol/wire/clusters/clusters.ts'
import { pageOf } from '@muster/protocol/wire/common.ts'
import { Type } from 'typebox'
import { findCloudUser } from '../../clouds/access.ts'
import { findAdministered, readClusterClouds } from '../../clusters/administrators.ts'
import { accountOf } from '../../http/auth/guard.ts'
import { needsAccount, problems, success } from '../../http/route-schemas.ts'
import type { App, Parts } from '../../parts.ts'
import { findCluster } from './clusters.ts'

const tags = ['clusters']
const ById = Type.Object({ id: ClusterId })
const account = ['not-signed-in', 'scope-missing', 'cross-site', 'not-found'] as const

/** Registers the routes that are needed to name co-administrators, and for them to plan a deployment. */
export function registerAdministratorRoutes(app: App, parts: Parts): void {
  const { read } = parts.store

  app.get('/clusters/:id/user-keys', {
    onRequest: parts.guards.account('clusters:read'),
    schema: {
      tags,
      operationId: 'getClusterUserKeys',
      summary: 'Look up the keys of a user who is to become a co-administrator',
      ...needsAccount('clusters:read'),
      params: ById,
      querystring: Type.Object({ with: Login }),
      response: {
        200: success(FoundUser, 'The owner should compare the keys with the user before she signs them.'),
        ...problems(...account, 'unknown-person'),
      },
    },
    handler: async (request) => {
      await findCluster(read, request, request.params.id)
      return await findCloudUser(parts, accountOf(request), request.query.with)
    },
  })

  app.get('/clusters/:id/clouds', {
    onRequest: parts.guards.account('clusters:read'),
    schema: {
      tags,
      operationId: 'listClusterClouds',
      summary: 'List the clouds of a cluster’s signed definition',
      ...needsAccount('clusters:read'),
      params: ById,
      response: { 200: success(pageOf(Cloud), 'Named as the cluster’s owner names them.'), ...problems(...account) },
    },
    handler: async (request) => {
      const cluster = await findAdministered(read, accountOf(request), request.params.id)
      return { items: [...(await readClusterClouds(read, cluster, parts.clock.now()))] }
    },
  })
}
