import { formatCounts } from '@muster/clusters/status/state-counts.ts'
import { allItems } from '@muster/protocol/api/paging.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { openServer } from '../../auth/server.ts'
import { statusAge } from '../../clusters/format-status.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { formatTable } from '../../terminal/table.ts'

/** `muster cluster list` */
export function addClusterList(parent: Command, host: CommandHost): void {
  const command = parent.command('list').description('List your clusters and the definitions shared with you')
  command.action(() => host.run(command, list))
}

async function list(deps: CliDeps): Promise<ExitCode> {
  const api = await openServer(deps)
  const clusters = await allItems((page) => api.clusters.list(page), { signal: deps.signal })
  const shared = await allItems((page) => api.clusters.list({ ...page, isShared: true }), { signal: deps.signal })
  const rows = [...clusters, ...shared].map(({ owner, name, version, definition, status }) => [
    referenceOf({ owner, name }),
    status?.state ?? '',
    status === undefined ? '' : statusAge(deps, status),
    formatCounts(status?.counts ?? {}),
    String(version),
    definition.services.map((service) => service.name).join(', '),
    definition.clouds.map((cloud) => cloud.name).join(', '),
    status?.reason ?? 'only its definition is shared with you',
  ])
  const head = ['NAME', 'STATE', 'FOR', 'MACHINES', 'VERSION', 'SERVICES', 'CLOUDS', 'REASON']
  deps.terminal.print(rows.length === 0 ? 'No clusters.' : formatTable(deps.terminal, head, rows))
  deps.terminal.printJson({ clusters, shared })
  return EXIT.done
}
