import type { SystemStatus } from '@muster/protocol/wire/coordinator/administration.ts'
import { presentAdminCloud } from '../administration/present.ts'
import type { Parts } from '../parts.ts'
import { eachRow } from '../store/each-row.ts'
import { VERSION } from '../version.ts'
import { createHealthCheck } from './health.ts'

/** Maximum number of versions listed for each kind of agent. */
const MAX_VERSIONS = 20

/** Runs this replica's health checks, and counts the versions that agents last reported. */
export async function readSystemStatus(parts: Parts): Promise<SystemStatus> {
  const { store, clock } = parts
  const machines = eachRow((page) => store.read.administration.machines(false, page))
  const clouds = eachRow(store.read.clouds.listAll)
  const checks = await createHealthCheck(parts)()
  return {
    version: VERSION,
    database: await store.version(),
    // A database server's disk is not measured, so it must not appear healthy.
    checks: checks.filter(({ name }) => name !== 'disk' || store.kind === 'sqlite'),
    cloudAgents: countVersions(
      await Array.fromAsync(clouds, (cloud) => presentAdminCloud(cloud, clock.now()).agentVersion),
    ),
    machineAgents: countVersions(await Array.fromAsync(machines, ({ status }) => status.agentVersion)),
  }
}

function countVersions(versions: readonly (string | undefined)[]): SystemStatus['cloudAgents'] {
  const known = versions.filter((version) => version !== undefined)
  return [...Map.groupBy(known, String)]
    .map(([version, { length }]) => ({ version, count: length }))
    .sort((left, right) => right.count - left.count)
    .slice(0, MAX_VERSIONS)
}
