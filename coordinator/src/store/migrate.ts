import type { Kysely } from 'kysely'
import { type Migration, Migrator } from 'kysely/migration'
import { initial } from './migrations/0001-initial.ts'
import { clusters } from './migrations/0002-clusters.ts'
import { knownLocations } from './migrations/0003-familiar-places.ts'
import { eventPositions } from './migrations/0004-event-positions.ts'
import { storedBytes } from './migrations/0005-stored-bytes.ts'
import { orders } from './migrations/0006-orders.ts'
import { pinRequests } from './migrations/0007-pin-requests.ts'
import { identities } from './migrations/0008-identities.ts'
import { clouds } from './migrations/0009-clouds.ts'
import { clusterEnds } from './migrations/0010-cluster-ends.ts'
import { drainedMachines } from './migrations/0011-drained-machines.ts'
import { amendedDeployments } from './migrations/0012-amended-deployments.ts'
import { consoleRequests } from './migrations/0013-agent-questions.ts'
import { cloudUsers } from './migrations/0014-cloud-users.ts'
import { clusterCosts } from './migrations/0015-cluster-costs.ts'
import { pausedClusters } from './migrations/0016-paused-clusters.ts'
import { clusterHistory } from './migrations/0017-cluster-history.ts'
import { leftClouds } from './migrations/0018-left-clouds.ts'
import { browsersByCode } from './migrations/0019-browsers-by-code.ts'
import { providerGroups } from './migrations/0020-provider-groups.ts'
import { shares } from './migrations/0021-shares.ts'
import { groups } from './migrations/0022-groups.ts'
import { provenNames } from './migrations/0023-proven-names.ts'
import { cloudShares } from './migrations/0024-cloud-shares.ts'
import { operators } from './migrations/0025-operators.ts'
import { providerIdentities } from './migrations/0026-provider-identities.ts'
import { market } from './migrations/0027-market.ts'
import { origins } from './migrations/0028-origins.ts'
import { deprecations } from './migrations/0029-deprecations.ts'
import { marketFeedback } from './migrations/0030-market-opinions.ts'
import { marketUsage } from './migrations/0031-market-usage.ts'
import { machineAccess } from './migrations/0032-machine-access.ts'
import { cloudAccess } from './migrations/0033-cloud-access.ts'
import { accessRequests } from './migrations/0034-access-requests.ts'
import { clusterOrigins } from './migrations/0035-cluster-origins.ts'
import { deployedContexts } from './migrations/0036-deployed-contexts.ts'
import { declinedRequests } from './migrations/0037-declined-requests.ts'
import { seenGuests } from './migrations/0038-seen-guests.ts'
import { declinedClouds } from './migrations/0039-declined-clouds.ts'
import { destinationClouds } from './migrations/0040-destination-clouds.ts'
import { approvedVersions } from './migrations/0041-approved-versions.ts'
import { standardNames } from './migrations/0042-standard-names.ts'
import { signedClusters } from './migrations/0043-signed-clusters.ts'
import { clusterAdministrators } from './migrations/0044-cluster-administrators.ts'
import { nameBindings } from './migrations/0045-name-bindings.ts'
import { suspendedAccounts } from './migrations/0046-suspended-accounts.ts'
import { notificationChannels } from './migrations/0047-notification-channels.ts'
import { marketCards } from './migrations/0048-market-cards.ts'
import type { Tables } from './schema/tables.ts'
import { StoreError } from './store-error.ts'

/** All migrations in order. The store records their names, so a name must never change. */
export const MIGRATIONS: Readonly<Record<string, Migration>> = {
  '0001-initial': initial,
  '0002-clusters': clusters,
  '0003-familiar-places': knownLocations,
  '0004-event-positions': eventPositions,
  '0005-stored-bytes': storedBytes,
  '0006-orders': orders,
  '0007-pin-requests': pinRequests,
  '0008-identities': identities,
  '0009-clouds': clouds,
  '0010-cluster-ends': clusterEnds,
  '0011-drained-machines': drainedMachines,
  '0012-amended-deployments': amendedDeployments,
  '0013-agent-questions': consoleRequests,
  '0014-cloud-users': cloudUsers,
  '0015-cluster-costs': clusterCosts,
  '0016-paused-clusters': pausedClusters,
  '0017-cluster-history': clusterHistory,
  '0018-left-clouds': leftClouds,
  '0019-browsers-by-code': browsersByCode,
  '0020-provider-groups': providerGroups,
  '0021-shares': shares,
  '0022-groups': groups,
  '0023-proven-names': provenNames,
  '0024-cloud-shares': cloudShares,
  '0025-operators': operators,
  '0026-provider-identities': providerIdentities,
  '0027-market': market,
  '0028-origins': origins,
  '0029-deprecations': deprecations,
  '0030-market-opinions': marketFeedback,
  '0031-market-usage': marketUsage,
  '0032-machine-access': machineAccess,
  '0033-cloud-access': cloudAccess,
  '0034-access-requests': accessRequests,
  '0035-cluster-origins': clusterOrigins,
  '0036-deployed-contexts': deployedContexts,
  '0037-declined-requests': declinedRequests,
  '0038-seen-guests': seenGuests,
  '0039-declined-clouds': declinedClouds,
  '0040-destination-clouds': destinationClouds,
  '0041-approved-versions': approvedVersions,
  '0042-standard-names': standardNames,
  '0043-signed-clusters': signedClusters,
  '0044-cluster-administrators': clusterAdministrators,
  '0045-name-bindings': nameBindings,
  '0046-suspended-accounts': suspendedAccounts,
  '0047-notification-channels': notificationChannels,
  '0048-market-cards': marketCards,
}

/** The applied and pending migrations of a store. */
export interface MigrationState {
  readonly applied: readonly string[]
  readonly pending: readonly string[]
}

/**
 * Compares a store with this program; changes nothing.
 *
 * @throws {StoreError} too-new — the store has a migration that this program does not know
 */
export async function readMigrations(db: Kysely<Tables>): Promise<MigrationState> {
  const tables = await db.introspection.getTables({ withInternalKyselyTables: true })
  const known = Object.keys(MIGRATIONS)
  if (!tables.some((table) => table.name === 'kysely_migration')) return { applied: [], pending: known }
  const rows = await db
    .withTables<{ kysely_migration: { name: string } }>()
    .selectFrom('kysely_migration')
    .select('name')
    .orderBy('name')
    .execute()
  const applied = rows.map((row) => row.name)
  const unknown = applied.filter((name) => !known.includes(name))
  if (unknown.length > 0) {
    throw new StoreError('too-new', `the store was written by a newer version: it has ${unknown.join(', ')}`, {
      hint: 'Run the newer muster-coordinator, or restore a backup made by this version.',
      details: { unknown },
    })
  }
  return { applied, pending: known.filter((name) => !applied.includes(name)) }
}

/**
 * Applies pending migrations.
 *
 * @returns the names of the migrations that were applied
 * @throws {StoreError} too-new
 */
export async function migrate(db: Kysely<Tables>): Promise<readonly string[]> {
  const { pending } = await readMigrations(db)
  if (pending.length === 0) return []
  const migrator = new Migrator({ db, provider: { getMigrations: async () => ({ ...MIGRATIONS }) } })
  const { error, results } = await migrator.migrateToLatest()
  if (error !== undefined) {
    throw new StoreError('unusable', 'the migration failed; the store is unchanged', {
      cause: error,
      hint: 'Run `muster-coordinator doctor`, and check the log for the cause.',
    })
  }
  return (results ?? []).filter((result) => result.status === 'Success').map((result) => result.migrationName)
}
