import { summarizeStatus } from '@muster/clusters/status/cluster-status.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import { ClusterMachines, ClusterStatus } from '@muster/protocol/wire/clusters/cluster-status.ts'
import { ClusterId } from '@muster/protocol/wire/clusters/clusters.ts'
import { ClusterOverview } from '@muster/protocol/wire/clusters/overview.ts'
import { PageQuery, pageOf } from '@muster/protocol/wire/common.ts'
import { Type } from 'typebox'
import { findAdministered } from '../../clusters/administrators.ts'
import { readOverview } from '../../clusters/read-overview.ts'
import { readStatus } from '../../clusters/read-status.ts'
import { accountOf } from '../../http/auth/guard.ts'
import { notFound } from '../../http/errors/api-error.ts'
import { needsAccount, problems, success } from '../../http/route-schemas.ts'
import type { App, Parts } from '../../parts.ts'
import type { StoredCluster } from '../../store/clusters/clusters.ts'

/** Registers the routes for the status, the overview and the machines of clusters. */
export function registerClusterMachineRoutes(app: App, parts: Parts): void {
  const { read } = parts.store
  app.get('/clusters/:id/status', {
    onRequest: parts.guards.account('clusters:read'),
    schema: {
      tags: ['clusters'],
      operationId: 'getClusterStatus',
      summary: 'Get the status of a cluster and of each of its machines',
      ...needsAccount('clusters:read'),
      params: Type.Object({ id: ClusterId }),
      response: {
        200: success(ClusterStatus, 'Each status has a state, a reason, a start time and the next steps.'),
        ...problems('not-signed-in', 'scope-missing', 'cross-site', 'not-found'),
      },
    },
    handler: async (request) => {
      const by = accountOf(request)
      const status = await readStatus(parts, await findAdministered(read, by, request.params.id), by)
      if (status === undefined) throw notFound()
      return status
    },
  })

  app.get('/clusters/:id/overview', {
    onRequest: parts.guards.account('clusters:read'),
    schema: {
      tags: ['clusters'],
      operationId: 'getClusterOverview',
      summary: 'Get a cluster’s health, ssh command, jobs, costs and machines',
      ...needsAccount('clusters:read'),
      params: Type.Object({ id: ClusterId }),
      response: {
        200: success(ClusterOverview, 'A part that is no longer updated has `staleSince`.'),
        ...problems('not-signed-in', 'scope-missing', 'cross-site', 'not-found'),
      },
    },
    handler: async (request) => {
      const by = accountOf(request)
      const overview = await readOverview(parts, await findAdministered(read, by, request.params.id), by)
      if (overview === undefined) throw notFound()
      return overview
    },
  })

  app.get('/cluster-overviews', {
    onRequest: parts.guards.account('clusters:read'),
    schema: {
      tags: ['clusters'],
      operationId: 'listClusterOverviews',
      summary: 'List the overviews of all clusters',
      ...needsAccount('clusters:read'),
      querystring: PageQuery,
      response: {
        200: success(pageOf(ClusterOverview), 'One item per cluster that you own or co-administer, newest first.'),
        ...problems('not-signed-in', 'scope-missing', 'cross-site', 'invalid-cursor'),
      },
    },
    handler: async (request, reply) => {
      const by = accountOf(request)
      return parts.paginate(request, reply, {
        scope: ['cluster-overviews', by.accountId],
        query: request.query,
        read: (page) => read.clusters.listAdministered(by.accountId, page),
        keyOf: (cluster) => cluster.id,
        async present(clusters) {
          const overviews = await Promise.all(clusters.map((cluster) => readOverview(parts, cluster, by)))
          return overviews.filter((overview) => overview !== undefined)
        },
      })
    },
  })

  app.get('/cluster-machines', {
    onRequest: parts.guards.account('clusters:read'),
    schema: {
      tags: ['clusters'],
      operationId: 'listClusterMachines',
      summary: 'List the machines of all clusters, whether launched in a cloud or joined manually',
      ...needsAccount('clusters:read'),
      querystring: PageQuery,
      response: {
        200: success(pageOf(ClusterMachines), 'One item per cluster that you own or co-administer, newest first.'),
        ...problems('not-signed-in', 'scope-missing', 'cross-site', 'invalid-cursor'),
      },
    },
    handler: async (request, reply) => {
      const { accountId } = accountOf(request)
      return parts.paginate(request, reply, {
        scope: ['cluster-machines', accountId],
        query: request.query,
        read: (page) => read.clusters.listAdministered(accountId, page),
        keyOf: (cluster) => cluster.id,
        present: (clusters) => presentMachines(parts, accountId, clusters),
      })
    },
  })
}

async function presentMachines(
  parts: Parts,
  accountId: string,
  clusters: readonly StoredCluster[],
): Promise<ClusterMachines[]> {
  const lists = clusters.map(async (cluster): Promise<ClusterMachines[]> => {
    const status = await readStatus(parts, cluster, { accountId })
    if (status === undefined) return []
    const owner = cluster.ownerId === accountId ? undefined : await parts.store.read.accounts.byId(cluster.ownerId)
    const name = referenceOf({ owner: owner?.login, name: cluster.name })
    return [{ clusterId: cluster.id, name, status: summarizeStatus(status), machines: status.machines }]
  })
  return (await Promise.all(lists)).flat()
}
