import type { Cluster, ClusterDefinition } from '@muster/protocol/wire/clusters.ts'

/**
 * The definition of somebody else's cluster for one of one's own: its contexts stay those of their owner, who has to share them,
 * too.
 */
export function copyDefinition({ owner, definition }: Pick<Cluster, 'owner' | 'definition'>): ClusterDefinition {
  if (owner === undefined) return definition
  const services = definition.services.map((service) => {
    const { context } = service
    return context === undefined || context.includes('/') ? service : { ...service, context: `${owner}/${context}` }
  })
  return { ...definition, services }
}
