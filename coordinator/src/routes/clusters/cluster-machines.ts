import { ClusterMachines } from '@muster/protocol/wire/clusters/cluster-machines.ts'
import { PageQuery, pageOf } from '@muster/protocol/wire/common.ts'
import { accessOf } from '../../access.ts'
import { readMachines } from '../../clusters/deployment/present.ts'
import { listMachines } from '../../clusters/list-machines.ts'
import { accountOf } from '../../http/auth/guard.ts'
import { needsAccount, problems, success } from '../../http/route-schemas.ts'
import type { App, Parts } from '../../parts.ts'
import type { StoredCluster } from '../../store/clusters/clusters.ts'

/** Registers the route that lists the machines of all clusters. */
export function registerClusterMachineRoutes(app: App, parts: Parts): void {
  const { read } = parts.store
  app.get('/cluster-machines', {
    onRequest: parts.guards.account('clusters:read'),
    schema: {
      tags: ['clusters'],
      summary: 'List the machines of all clusters, whether launched in a cloud or joined manually',
      ...needsAccount('clusters:read'),
      querystring: PageQuery,
      response: {
        200: success(pageOf(ClusterMachines), 'One item per cluster, newest first.'),
        ...problems('not-signed-in', 'scope-missing', 'cross-site', 'invalid-cursor'),
      },
    },
    handler: async (request, reply) => {
      const { accountId } = accountOf(request)
      return parts.paginate(request, reply, {
        scope: ['cluster-machines', accountId],
        query: request.query,
        read: (page) => read.clusters.list(accessOf(accountId), {}, page),
        keyOf: (cluster) => cluster.id,
        present: (clusters) => presentMachines(parts, clusters),
      })
    },
  })
}

async function presentMachines(
  { store: { read }, meshes, clock }: Parts,
  clusters: readonly StoredCluster[],
): Promise<ClusterMachines[]> {
  const definitions = new Map((await read.clusters.definitionsOf(clusters)).map((one) => [one.clusterId, one.content]))
  const lists = clusters.map(async ({ id, name }): Promise<ClusterMachines[]> => {
    const definition = definitions.get(id)
    // Another request may have deleted it in the meantime.
    if (definition === undefined) return []
    const deployment = await readMachines(read, id, clock.now())
    const members = meshes?.node(id)?.mesh.members() ?? []
    return [{ clusterId: id, name, machines: listMachines({ definition, deployment, members }) }]
  })
  return (await Promise.all(lists)).flat()
}
