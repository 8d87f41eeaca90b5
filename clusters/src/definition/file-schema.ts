import { CLUSTER_DISTRIBUTIONS } from '@muster/contexts/distributions/distribution.ts'
import {
  ClusterCloud,
  ClusterService,
  ClusterSettings,
  ImageSpec,
  NewCluster,
} from '@muster/protocol/wire/clusters/clusters.ts'
import { type TSchema, Type } from 'typebox'

/** The `apiVersion` of definition files. */
export const CLUSTER_API_VERSION = 'muster/v1'

const { kind: _kind, ...service } = ClusterService.properties
const { name: agent, agents: _agents, ...cloud } = ClusterCloud.properties
const { name, description } = NewCluster.properties

/**
 * The schema of a definition file, derived from the API's. The file differs in three ways: name and description are
 * under `metadata`, a service has `type` and `placement` instead of `kind`, and a cloud is named by `agent`.
 */
export const ClusterFile = Type.Object({
  apiVersion: Type.Literal(CLUSTER_API_VERSION),
  kind: Type.Literal('Cluster'),
  metadata: Type.Object({ name, description }),
  services: Type.Array(
    Type.Object({
      type: Type.Union([Type.Literal('fixed'), Type.Literal('scalable')]),
      placement: Type.Optional(Type.Union([Type.Literal('singleton'), Type.Literal('perCloud')])),
      ...service,
      image: Type.Optional(
        Type.Object({ ...ImageSpec.properties, os: Type.Optional(Type.Enum([...CLUSTER_DISTRIBUTIONS])) }),
      ),
    }),
    { minItems: 1, maxItems: 64 },
  ),
  clouds: Type.Array(Type.Object({ agent, ...cloud }), { minItems: 1, maxItems: 64 }),
  ...ClusterSettings.properties,
})

/**
 * The JSON Schema that editors use to complete keys and flag mistakes, published as `docs/reference/cluster.schema.json`.
 * `decodeClusterFile` is stricter: it also finds problems that a schema cannot express, such as dependency cycles.
 */
export function clusterFileJsonSchema(): TSchema {
  return {
    $schema: 'https://json-schema.org/draft/2020-12/schema',
    title: 'Muster cluster definition',
    ...(forbidUnknownKeys(ClusterFile) as TSchema),
  }
}

/** Adds `additionalProperties: false` to every object in a schema, so that editors flag misspelled keys. */
function forbidUnknownKeys(schema: unknown): unknown {
  if (Array.isArray(schema)) return schema.map(forbidUnknownKeys)
  if (typeof schema !== 'object' || schema === null) return schema
  const entries = Object.entries(schema).map(([key, item]) => [key, forbidUnknownKeys(item)] as const)
  const isObject = 'properties' in schema && 'type' in schema
  return { ...Object.fromEntries(entries), ...(isObject ? { additionalProperties: false } : {}) }
}
