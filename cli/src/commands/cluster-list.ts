import { allItems } from '@muster/protocol/api/paging.ts'
import { referenceOf } from '@muster/protocol/wire/sharing.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { timeAgo } from '../age.ts'
import type { CommandHost } from '../command-host.ts'
import { openServer } from '../server.ts'
import { formatTable } from '../table.ts'
import type { CliWorld } from '../world.ts'

/** `muster cluster list` */
export function addClusterList(parent: Command, host: CommandHost): void {
  const command = parent
    .command('list')
    .description('list your clusters, the newest first, then those whose definition others share with you')
  command.action(() => host.run(command, list))
}

async function list(world: CliWorld): Promise<ExitCode> {
  const api = await openServer(world)
  const clusters = await allItems((page) => api.clusters.list(page), { signal: world.signal })
  const shared = await allItems((page) => api.clusters.list({ ...page, isShared: true }), { signal: world.signal })
  const rows = [...clusters, ...shared].map(({ owner, name, version, definition, updatedAt }) => [
    referenceOf({ owner, name }),
    String(version),
    definition.services.map((service) => service.name).join(', '),
    definition.clouds.map((cloud) => cloud.name).join(', '),
    timeAgo(world, updatedAt),
  ])
  const head = ['NAME', 'VERSION', 'SERVICES', 'CLOUDS', 'UPDATED']
  world.terminal.print(rows.length === 0 ? 'No clusters.' : formatTable(world.terminal, head, rows))
  world.terminal.printJson({ clusters, shared })
  return EXIT.done
}
