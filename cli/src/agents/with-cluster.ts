import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { Cluster } from '@muster/protocol/wire/clusters.ts'
import { findCluster } from '../cluster.ts'
import { openServer } from '../server.ts'
import type { CliWorld } from '../world.ts'
import { type OpenAgent, type Via, withAgent } from './with-agent.ts'

/** The same work in two places. */
interface ClusterWork<T> {
  agent(agent: OpenAgent): Promise<T>
  coordinator(api: ApiClient, cluster: Cluster): Promise<T>
}

/** Works with a cluster at the coordinator, or at one of its cloud agents if `--via` was given. */
export async function withCluster<T>(
  world: CliWorld,
  wanted: string,
  via: Via | undefined,
  work: ClusterWork<T>,
): Promise<T> {
  if (via !== undefined) return await withAgent(world, wanted, via, (agent) => work.agent(agent))
  const api = await openServer(world)
  return await work.coordinator(api, await findCluster(world, api, wanted))
}
