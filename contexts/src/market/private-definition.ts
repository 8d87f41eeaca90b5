import { mayBeSecretName } from '@muster/protocol/secret-names.ts'
import type { ClusterDefinition, ClusterService } from '@muster/protocol/wire/clusters/clusters.ts'
import { findPrivatePieces, type PrivatePiece } from './private-pieces.ts'

/** A private value in a cluster definition. */
export interface PrivateInDefinition {
  /** Undefined if the value is in the cluster's description. */
  readonly service?: string
  readonly kind: PrivatePiece['kind']
}

/**
 * Finds secrets and private addresses in the public parts of a definition: its description, and the commands, paths,
 * names and values of its services. Definitions have no parameters, so such values must be removed.
 */
export function findPrivateInDefinition({
  description = '',
  services,
}: Pick<ClusterDefinition, 'description' | 'services'>): readonly PrivateInDefinition[] {
  return [
    ...findPrivatePieces(description).map(({ kind }) => ({ kind })),
    ...services.flatMap((service) => {
      // Join command arguments as they would appear on a command line.
      const pieces = findPrivatePieces(textsIn(service).join(' '))
      return [...secretParameters(service), ...pieces].map(({ kind }) => ({ service: service.name, kind }))
    }),
  ]
}

/** Finds parameter values whose names suggest a secret. */
function secretParameters({ parameters = {} }: ClusterService): readonly Pick<PrivatePiece, 'kind'>[] {
  const filled = Object.entries(parameters).filter(([name, value]) => mayBeSecretName(name) && value !== '')
  return filled.map(() => ({ kind: 'secret' }))
}

function textsIn(value: unknown): readonly string[] {
  if (typeof value === 'string') return [value]
  return typeof value === 'object' && value !== null ? Object.values(value).flatMap(textsIn) : []
}

/** Formats the location and likely kind of a private value in a definition. */
export function formatPrivateInDefinition({ service, kind }: PrivateInDefinition): string {
  const where = service === undefined ? 'Description' : `Service ${service}`
  return `${where}: ${kind === 'secret' ? 'a secret' : 'a private address'}`
}
