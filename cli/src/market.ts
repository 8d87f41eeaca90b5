import type { ContextName } from '@muster/contexts/context/find-context.ts'
import { findEntry as findInMarket } from '@muster/contexts/context/find-entry.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { MarketEntry } from '@muster/protocol/wire/market.ts'
import { referenceOf } from '@muster/protocol/wire/sharing.ts'
import { CliError } from './cli-error.ts'
import { findCluster } from './cluster.ts'
import { findContext } from './stored-context.ts'
import type { CliWorld } from './world.ts'

/** The entry of a published context; one's own without an owner. @throws {CliError} not-found */
export async function findEntry(
  world: CliWorld,
  api: ApiClient,
  wanted: Pick<ContextName, 'owner' | 'name'>,
): Promise<MarketEntry> {
  const entry = await findInMarket(api, wanted, { signal: world.signal })
  if (entry !== undefined) return entry
  throw new CliError('not-found', `The market has no "${referenceOf(wanted)}"`, {
    hint: 'Look for it with "muster market search".',
  })
}

/** A context or cluster of one's own, to be published. */
export interface OwnThing {
  readonly id: string
  readonly name: string
  /** The latest. */
  readonly version: number
  readonly description: string
}

/** @throws {CliError} not-found */
export async function findOwnThing(
  world: CliWorld,
  api: ApiClient,
  wanted: ContextName,
  isCluster: boolean,
): Promise<OwnThing> {
  if (isCluster) {
    const { id, name, version, definition } = await findCluster(world, api, referenceOf(wanted))
    return { id, name, version, description: definition.description ?? '' }
  }
  const { id, name, latest, description } = await findContext(world, api, wanted)
  return { id, name, version: latest.version, description }
}
