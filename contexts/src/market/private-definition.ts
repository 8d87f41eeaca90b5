import type { ClusterDefinition, ClusterService } from '@muster/protocol/wire/clusters.ts'
import { isSecretName } from '../plugins/cernvm/environment.ts'
import { findPrivatePieces, type PrivatePiece } from './private-pieces.ts'

/** A private value in the definition of a cluster. */
export interface PrivateInDefinition {
  /** Left out for its description. */
  readonly service?: string
  readonly kind: PrivatePiece['kind']
}

/**
 * Finds secrets and private addresses in what everybody would see of a definition: its description, and the commands, paths, names
 * and values of its services. A definition has no parameters of its own, so they have to go.
 */
export function findPrivateInDefinition({
  description = '',
  services,
}: Pick<ClusterDefinition, 'description' | 'services'>): readonly PrivateInDefinition[] {
  return [
    ...findPrivatePieces(description).map(({ kind }) => ({ kind })),
    ...services.flatMap((service) => {
      // Words of a command as they would stand in a line.
      const pieces = findPrivatePieces(textsIn(service).join(' '))
      return [...secretParameters(service), ...pieces].map(({ kind }) => ({ service: service.name, kind }))
    }),
  ]
}

/** Values for parameters of its context that are secret by their names. */
function secretParameters({ parameters = {} }: ClusterService): readonly Pick<PrivatePiece, 'kind'>[] {
  const filled = Object.entries(parameters).filter(([name, value]) => isSecretName(name) && value !== '')
  return filled.map(() => ({ kind: 'secret' }))
}

function textsIn(value: unknown): readonly string[] {
  if (typeof value === 'string') return [value]
  return typeof value === 'object' && value !== null ? Object.values(value).flatMap(textsIn) : []
}

/** Where such a value is, and what it seems to be. */
export function privateInDefinitionWords({ service, kind }: PrivateInDefinition): string {
  const where = service === undefined ? 'Description' : `Service ${service}`
  return `${where}: ${kind === 'secret' ? 'a secret' : 'a private address'}`
}
