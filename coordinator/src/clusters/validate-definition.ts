import { findClusterProblems } from '@muster/clusters/definition/validate-definition.ts'
import { isPeerId } from '@muster/mesh/trust/peer-id.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { ApiError } from '../http/errors/api-error.ts'

/**
 * Checks the rules of a definition that its schema cannot express.
 *
 * @param coordinator - the coordinator's key in the mesh, which no agent can have
 * @throws {ApiError} invalid-cluster
 */
export function requireValidDefinition(definition: ClusterDefinition, coordinator: string): void {
  const problems = findClusterProblems(definition).map(({ path, message, hint }) => ({
    pointer: path.map((name) => `/${name}`).join(''),
    detail: hint === undefined ? message : `${message}. ${hint}`,
  }))
  const keys = definition.clouds.flatMap(({ agents = [] }, cloud) =>
    agents.flatMap(({ peer }, agent) =>
      isPeerId(peer) && peer !== coordinator
        ? []
        : [{ pointer: `/clouds/${cloud}/agents/${agent}/peer`, detail: 'is not the PeerId of an agent' }],
    ),
  )
  const errors = [...problems, ...keys]
  if (errors.length > 0) throw new ApiError('invalid-cluster', undefined, { errors })
}
