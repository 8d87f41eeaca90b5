import { readContextName } from '@muster/contexts/context/find-context.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import { withoutOwnerSettings } from '../definition/cluster-settings.ts'

/** An ownership transfer of a cluster definition. `from` and `to` are sign-in names. */
export interface DefinitionTransfer {
  readonly from: string
  readonly to: string
  /** Whether the context with this name was also transferred to the new owner. */
  hasContext(name: string): boolean
}

/**
 * Rewrites a definition for its new owner. Context references are adjusted to point at the same contexts. The budget,
 * end time and agents are dropped, because they belong to whoever deploys the cluster.
 */
export function transferDefinition(definition: ClusterDefinition, transfer: DefinitionTransfer): ClusterDefinition {
  const shareable = withoutOwnerSettings(definition)
  return {
    ...shareable,
    services: shareable.services.map((service) =>
      service.context === undefined ? service : { ...service, context: transferReference(service.context, transfer) },
    ),
    clouds: shareable.clouds.map(({ agents: _agents, ...cloud }) => cloud),
  }
}

function transferReference(reference: string, { from, to, hasContext }: DefinitionTransfer): string {
  const { owner = from, name = '', version } = readContextName(reference) ?? {}
  const belongsToNewOwner = owner === to || (owner === from && hasContext(name))
  return `${belongsToNewOwner ? '' : `${owner}/`}${name}${version === undefined ? '' : `@${version}`}`
}
