import { readContextName } from '@muster/contexts/context/find-context.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { withoutOwnerSettings } from '../definition/cluster-settings.ts'

/** An ownership transfer of a cluster definition. `from` and `to` are sign-in names. */
export interface Adoption {
  readonly from: string
  readonly to: string
  /** Whether the context with this name was also transferred to the new owner. */
  hasContext(name: string): boolean
}

/**
 * Rewrites a definition for its new owner. Context references are adjusted to point at the same contexts. The budget,
 * end time and agents are dropped, because they belong to whoever deploys the cluster.
 */
export function adoptDefinition(definition: ClusterDefinition, adoption: Adoption): ClusterDefinition {
  const rest = withoutOwnerSettings(definition)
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
