import { join } from 'node:path'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { Cluster } from '@muster/protocol/wire/clusters/clusters.ts'
import { type Static, Type } from 'typebox'
import type { CliDeps } from '../deps.ts'
import { readPrivateFile, writePrivateFile } from '../files/private-file.ts'

const KnownAgent = Type.Object({ cloud: Type.String(), peer: Type.String(), addresses: Type.Array(Type.String()) })
const KnownCluster = Type.Object({
  server: Type.String(),
  id: Type.String(),
  name: Type.String(),
  agents: Type.Array(KnownAgent),
})
const AgentsFile = Type.Object({ version: Type.Literal(1), clusters: Type.Array(KnownCluster) })

/** A cloud agent's address, as last returned by the coordinator. */
export type KnownAgent = Static<typeof KnownAgent>

/** Maximum number of clusters in the cache. The least recently updated are evicted. */
const MAX_CLUSTERS = 100

function pathOf({ environment }: CliDeps): string {
  return join(environment.configFolder, 'agents.json')
}

async function read(deps: CliDeps): Promise<readonly Static<typeof KnownCluster>[]> {
  return (await readPrivateFile(pathOf(deps), AgentsFile, 'Delete the file; it will be recreated.'))?.clusters ?? []
}

/** Caches a cluster's agent addresses so that `--via` works during a coordinator outage. */
export async function rememberAgents(deps: CliDeps, server: string, cluster: Cluster): Promise<void> {
  const { id, definition } = cluster
  const name = referenceOf(cluster)
  const agents = definition.clouds.flatMap((cloud) =>
    (cloud.agents ?? []).map(({ peer, addresses }) => ({ cloud: cloud.name, peer, addresses })),
  )
  const latest = { server, id, name, agents }
  try {
    const known = await read(deps)
    if (known.some((one) => JSON.stringify(one) === JSON.stringify(latest))) return
    const others = known.filter((one) => one.server !== server || (one.id !== id && one.name !== name))
    await writePrivateFile(pathOf(deps), { version: 1, clusters: [latest, ...others].slice(0, MAX_CLUSTERS) })
  } catch (error) {
    deps.terminal.warn(`cannot cache the cloud agent addresses: ${messageOf(error)}`)
  }
}

/** Returns a cluster's cached agents, or none if this CLI has never fetched the cluster. */
export async function rememberedAgents(
  deps: CliDeps,
  server: string,
  reference: string,
): Promise<readonly KnownAgent[]> {
  const known = await read(deps)
  return known.find((one) => one.server === server && (one.id === reference || one.name === reference))?.agents ?? []
}
