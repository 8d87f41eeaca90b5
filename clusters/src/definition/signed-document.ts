import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { settingsOf } from './cluster-settings.ts'
import { CLUSTER_API_VERSION } from './file-schema.ts'

/**
 * Serializes the full definition as cloud agents and members receive it. The coordinator signs the SHA-256 of this
 * text, so the output for a given definition must never change.
 */
export function signedDocumentOf(name: string, definition: ClusterDefinition): string {
  const { description, services, clouds } = definition
  return JSON.stringify({
    apiVersion: CLUSTER_API_VERSION,
    kind: 'Cluster',
    metadata: { name, ...(description === undefined ? {} : { description }) },
    services,
    clouds,
    ...settingsOf(definition),
  })
}
