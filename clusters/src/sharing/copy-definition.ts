import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'

/**
 * Copies another user's definition. Context references are qualified with that user's name, so those contexts must be
 * shared too.
 */
export function copyDefinition({
  owner,
  definition,
}: {
  readonly owner?: string | undefined
  readonly definition: ClusterDefinition
}): ClusterDefinition {
  if (owner === undefined) return definition
  const services = definition.services.map((service) => {
    const { context } = service
    return context === undefined || context.includes('/') ? service : { ...service, context: `${owner}/${context}` }
  })
  return { ...definition, services }
}
