import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { Type } from 'typebox'
import { settingsOf } from './cluster-settings.ts'
import { CLUSTER_API_VERSION } from './file-schema.ts'

/**
 * Serializes the full definition as cloud agents and members receive it. The owner's client signs the SHA-256 of this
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

export const SignedDocument = Type.Object({
  ...ClusterDefinition.properties,
  metadata: Type.Object({ description: ClusterDefinition.properties.description }),
})

/** The inverse of `signedDocumentOf`. Undefined if the text is not a definition. */
export function parseSignedDocument(text: string): ClusterDefinition | undefined {
  const document = decodeJson(SignedDocument, text)
  if (document === undefined) return undefined
  const { metadata, services, clouds } = document
  return { ...withoutUndefined({ description: metadata.description }), services, clouds, ...settingsOf(document) }
}
