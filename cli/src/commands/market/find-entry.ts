import type { ContextName } from '@muster/contexts/context/find-context.ts'
import { findEntry as findInMarket } from '@muster/contexts/context/find-entry.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { MarketEntry } from '@muster/protocol/wire/contexts/market.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { findCluster } from '../../clusters/find-cluster.ts'
import { findContext } from '../../contexts/stored-context.ts'
import type { CliDeps } from '../../deps.ts'

/** Finds a market entry. The owner defaults to the current user. @throws {CliError} not-found */
export async function findEntry(
  deps: CliDeps,
  api: ApiClient,
  reference: Pick<ContextName, 'owner' | 'name'>,
): Promise<MarketEntry> {
  const entry = await findInMarket(api, reference, { signal: deps.signal })
  if (entry !== undefined) return entry
  throw new CliError('not-found', `The market has no entry "${referenceOf(reference)}"`, {
    hint: 'Search for it with "muster market search".',
  })
}

/** A context or cluster definition that the user can publish. */
export interface Publishable {
  readonly id: string
  readonly name: string
  /** Latest version. */
  readonly version: number
  readonly description: string
}

/** @throws {CliError} not-found */
export async function findPublishable(
  deps: CliDeps,
  api: ApiClient,
  reference: ContextName,
  isCluster: boolean,
): Promise<Publishable> {
  if (isCluster) {
    const { id, name, version, definition } = await findCluster(deps, api, referenceOf(reference))
    return { id, name, version, description: definition.description ?? '' }
  }
  const { id, name, latest, description } = await findContext(deps, api, reference)
  return { id, name, version: latest.version, description }
}
