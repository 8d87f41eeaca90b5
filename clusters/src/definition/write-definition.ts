import type { ClusterDefinition, ClusterService } from '@muster/protocol/wire/clusters.ts'
import { stringify } from 'yaml'
import { CLUSTER_API_VERSION } from './definition-file.ts'

/**
 * A definition as the file that `decodeClusterFile` reads; comments of the file it came from are lost. The agents that a deployment
 * has noted are left out: a file has no key for them.
 *
 * @param origin - of a copy, see `FileOrigin`
 */
export function writeClusterFile(name: string, definition: ClusterDefinition, origin?: string): string {
  const { description, services, clouds, endsAt, budget } = definition
  return stringify({
    apiVersion: CLUSTER_API_VERSION,
    kind: 'Cluster',
    metadata: {
      name,
      ...(description === undefined || description === '' ? {} : { description }),
      ...(origin === undefined ? {} : { origin }),
    },
    services: services.map(serviceToFile),
    clouds: clouds.map(({ name: agent, agents: _agents, ...rest }) => ({ agent, ...rest })),
    ...(endsAt === undefined ? {} : { endsAt }),
    ...(budget === undefined ? {} : { budget }),
  })
}

function serviceToFile({ name, kind, ...rest }: ClusterService) {
  if (kind === 'scalable') return { name, type: 'scalable', ...rest }
  return { name, type: 'fixed', placement: kind === 'per-cloud' ? 'perCloud' : 'singleton', ...rest }
}
