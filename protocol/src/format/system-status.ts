import type { HealthCheck, SystemStatus } from '../wire/coordinator/administration.ts'

/** The user-facing name of each health check. */
export const CHECK_LABELS: Readonly<Record<HealthCheck['name'], string>> = {
  store: 'Database',
  migrations: 'Migrations',
  disk: 'Disk',
}

/** Lists each component with its versions, such as `0.2.0 (12), 0.1.0 (1)` for agents. */
export function formatVersions(status: SystemStatus): (readonly [component: string, versions: string])[] {
  const counted = (agents: SystemStatus['cloudAgents']) =>
    agents.map(({ version, count }) => `${version} (${count})`).join(', ') || 'none'
  return [
    ['Coordinator', status.version],
    ['Database', status.database],
    ['Cloud agents', counted(status.cloudAgents)],
    ['Paired machines', counted(status.machineAgents)],
  ]
}
