import { ClusterMachines } from '@muster/protocol/wire/cluster-machines.ts'
import { PageQuery, pageOf } from '@muster/protocol/wire/common.ts'
import { accessOf } from '../access.ts'
import { readMachines } from '../clusters/deployment/present.ts'
import { listMachines } from '../clusters/list-machines.ts'
import { accountOf } from '../http/guard.ts'
import { answer, needsAccount, problems } from '../http/replies.ts'
import type { App, Parts } from '../parts.ts'
import type { StoredCluster } from '../store/clusters.ts'

/** Machines of all clusters at a glance. */
export function registerClusterMachineRoutes(app: App, parts: Parts): void {
  const { read } = parts.store
  app.get('/cluster-machines', {
    onRequest: parts.guards.account('clusters:read'),
    schema: {
      tags: ['clusters'],
      summary: 'Machines of the clusters, those that clouds have started and those that joined by themselves',
      ...needsAccount('clusters:read'),
      querystring: PageQuery,
      response: {
        200: answer(pageOf(ClusterMachines), 'One item a cluster, the newest first.'),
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
    // Another request may have deleted it in between.
    if (definition === undefined) return []
    const deployment = await readMachines(read, id, clock.now())
    const members = meshes?.node(id)?.mesh.members() ?? []
    return [{ clusterId: id, name, machines: listMachines({ definition, deployment, members }) }]
  })
  return (await Promise.all(lists)).flat()
}
