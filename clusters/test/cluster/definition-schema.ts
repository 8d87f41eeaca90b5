import { ClusterCloud, ClusterService, NewCluster } from '@muster/protocol/wire/clusters.ts'
import { type TObject, type TSchema, Type } from 'typebox'
import { CLUSTER_API_VERSION, FileOrigin } from '../../src/definition/definition-file.ts'

const { kind: _kind, ...service } = ClusterService.properties
const { name: agent, agents: _agents, ...cloud } = ClusterCloud.properties
const { name, description, endsAt, budget } = NewCluster.properties

/**
 * JSON Schema of the definition file, with which editors complete keys and mark mistakes. `decodeClusterFile` decides: it
 * also finds what no schema can say, such as services that wait for each other.
 */
export const CLUSTER_FILE_SCHEMA: TSchema = {
  $schema: 'https://json-schema.org/draft/2020-12/schema',
  title: 'Cluster of Muster',
  ...closed(
    Type.Object({
      apiVersion: Type.Literal(CLUSTER_API_VERSION),
      kind: Type.Literal('Cluster'),
      metadata: Type.Object({ name, description, origin: Type.Optional(FileOrigin) }),
      services: Type.Array(
        Type.Object({
          type: Type.Union([Type.Literal('fixed'), Type.Literal('scalable')]),
          placement: Type.Optional(Type.Union([Type.Literal('singleton'), Type.Literal('perCloud')])),
          ...service,
        }),
        { minItems: 1, maxItems: 64 },
      ),
      clouds: Type.Array(Type.Object({ agent, ...cloud }), { minItems: 1, maxItems: 64 }),
      endsAt,
      budget,
    }),
  ),
}

/** The schema with no other keys than its own, on all levels: a misspelled one is marked. */
function closed(schema: TObject): TSchema {
  const close = (value: unknown): unknown => {
    if (Array.isArray(value)) return value.map(close)
    if (typeof value !== 'object' || value === null) return value
    const entries = Object.entries(value).map(([key, item]) => [key, close(item)] as const)
    const isObject = 'properties' in value && 'type' in value
    return { ...Object.fromEntries(entries), ...(isObject ? { additionalProperties: false } : {}) }
  }
  return close(schema) as TSchema
}
