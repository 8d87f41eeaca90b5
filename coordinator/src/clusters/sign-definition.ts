import { createHash } from 'node:crypto'
import { signedDocumentOf } from '@muster/clusters/definition/signed-document.ts'
import { findClusterProblems } from '@muster/clusters/definition/validate-definition.ts'
import { MeshError } from '@muster/mesh/mesh-error.ts'
import { type DefinitionContent, signDefinition } from '@muster/mesh/trust/definition.ts'
import type { Identity } from '@muster/mesh/trust/identity.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { ApiError } from '../http/errors/api-error.ts'

/** The signed content of one definition version. */
export interface DefinitionToSign {
  readonly cluster: string
  readonly name: string
  readonly version: number
  /** Epoch milliseconds. */
  readonly issuedAt: number
  readonly definition: ClusterDefinition
}

/**
 * Signs a definition.
 *
 * @returns the compact JWS
 * @throws {ApiError} invalid-cluster
 */
export async function signCluster(input: DefinitionToSign, coordinator: Identity): Promise<string> {
  const problems = findClusterProblems(input.definition)
  if (problems.length > 0) {
    const errors = problems.map(({ path, message, hint }) => ({
      pointer: path.map((name) => `/${name}`).join(''),
      detail: hint === undefined ? message : `${message}. ${hint}`,
    }))
    throw new ApiError('invalid-cluster', undefined, { errors })
  }
  try {
    return (await signDefinition(contentOf(input), coordinator)).token
  } catch (cause) {
    if (!(cause instanceof MeshError)) throw cause
    // The remaining errors need the key: an agent has the coordinator's own PeerId, or an invalid one.
    throw new ApiError('invalid-cluster', cause.message, { cause })
  }
}

function contentOf({ cluster, name, version, issuedAt, definition }: DefinitionToSign): DefinitionContent {
  return {
    cluster,
    name,
    version,
    issuedAt,
    clouds: definition.clouds.map((cloud) => ({ name: cloud.name, agents: cloud.agents ?? [] })),
    services: definition.services.map(({ name: service, kind, demand, provides }) => ({
      name: service,
      kind,
      ownsDemand: demand !== undefined,
      ...(provides === undefined ? {} : { provides }),
    })),
    document: createHash('sha256').update(signedDocumentOf(name, definition)).digest('hex'),
  }
}
