import { readContextName } from '@muster/contexts/context/find-context.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters.ts'

/** Who gives the definition of a cluster to whom, by sign-in name. */
export interface Adoption {
  readonly from: string
  readonly to: string
  /** Whether the new owner has taken over a context of this name, too. */
  hasContext(name: string): boolean
}

/**
 * The definition of a cluster for its new owner. Its contexts stay those that they were; budget, end and the agents that admit
 * machines are the business of whoever deploys it.
 */
export function adoptDefinition(definition: ClusterDefinition, adoption: Adoption): ClusterDefinition {
  const { endsAt: _endsAt, budget: _budget, ...rest } = definition
  return {
    ...rest,
    services: rest.services.map((service) =>
      service.context === undefined ? service : { ...service, context: adoptReference(service.context, adoption) },
    ),
    clouds: rest.clouds.map(({ agents: _agents, ...cloud }) => cloud),
  }
}

function adoptReference(reference: string, { from, to, hasContext }: Adoption): string {
  const { owner = from, name = '', version } = readContextName(reference) ?? {}
  const isOwn = owner === to || (owner === from && hasContext(name))
  return `${isOwn ? '' : `${owner}/`}${name}${version === undefined ? '' : `@${version}`}`
}
