import type { ClusterDefinition, ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import { stringify } from 'yaml'
import { settingsOf } from './cluster-settings.ts'
import { withoutFileAccess } from './context-files.ts'
import { CLUSTER_API_VERSION } from './file-schema.ts'

/**
 * Serializes a definition to the file format that `decodeClusterFile` reads. Comments from the original file are lost.
 * The agents recorded by a deployment are omitted, because the file format has no key for them.
 */
export function writeClusterFile(name: string, definition: ClusterDefinition): string {
  const { description, services, clouds } = withoutFileAccess(definition)
  const file = {
    apiVersion: CLUSTER_API_VERSION,
    kind: 'Cluster',
    metadata: {
      name,
      ...(description === undefined || description === '' ? {} : { description }),
    },
    services: services.map(serviceToFile),
    clouds: clouds.map(({ name: agent, agents: _agents, ...rest }) => ({ agent, ...rest })),
    ...settingsOf(definition),
  }
  return stringify(file, { lineWidth: 0 })
}

function serviceToFile({ name, kind, ...rest }: ClusterService) {
  if (kind === 'scalable') return { name, type: 'scalable', ...rest }
  return { name, type: 'fixed', placement: kind === 'per-cloud' ? 'perCloud' : 'singleton', ...rest }
}
