import { join } from 'node:path'
import type { Cluster } from '@muster/protocol/wire/clusters.ts'
import { messageOf } from '@muster/runtime/logging/message-of.ts'
import { type Static, Type } from 'typebox'
import { readPrivateFile, writePrivateFile } from '../private-file.ts'
import type { CliWorld } from '../world.ts'

const KnownAgent = Type.Object({ cloud: Type.String(), peer: Type.String(), addresses: Type.Array(Type.String()) })
const KnownCluster = Type.Object({
  server: Type.String(),
  id: Type.String(),
  name: Type.String(),
  agents: Type.Array(KnownAgent),
})
const AgentsFile = Type.Object({ version: Type.Literal(1), clusters: Type.Array(KnownCluster) })

/** A cloud agent as the coordinator has named it last. */
export type KnownAgent = Static<typeof KnownAgent>

/** The clusters that were looked at last. */
const MAX_CLUSTERS = 100

function pathOf({ environment }: CliWorld): string {
  return join(environment.configFolder, 'agents.json')
}

async function read(world: CliWorld): Promise<readonly Static<typeof KnownCluster>[]> {
  return (await readPrivateFile(pathOf(world), AgentsFile, 'Remove it; it will be written again.'))?.clusters ?? []
}

/** Remembers where the agents of a cluster are, for the day on which the coordinator does not answer. */
export async function rememberAgents(world: CliWorld, server: string, cluster: Cluster): Promise<void> {
  const { id, name, definition } = cluster
  const agents = definition.clouds.flatMap((cloud) =>
    (cloud.agents ?? []).map(({ peer, addresses }) => ({ cloud: cloud.name, peer, addresses })),
  )
  const latest = { server, id, name, agents }
  try {
    const known = await read(world)
    if (known.some((one) => JSON.stringify(one) === JSON.stringify(latest))) return
    const others = known.filter((one) => one.server !== server || (one.id !== id && one.name !== name))
    await writePrivateFile(pathOf(world), { version: 1, clusters: [latest, ...others].slice(0, MAX_CLUSTERS) })
  } catch (error) {
    world.terminal.warn(`cannot remember the addresses of the cloud agents: ${messageOf(error)}`)
  }
}

/** Agents of a cluster as they were remembered last; none when it was never looked at here. */
export async function rememberedAgents(
  world: CliWorld,
  server: string,
  wanted: string,
): Promise<readonly KnownAgent[]> {
  const known = await read(world)
  return known.find((one) => one.server === server && (one.id === wanted || one.name === wanted))?.agents ?? []
}
