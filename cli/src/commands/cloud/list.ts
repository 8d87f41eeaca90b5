import { allItems } from '@muster/protocol/api/paging.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { openServer } from '../../auth/server.ts'
import { stateOfCloud } from '../../clouds/cloud.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { timeAgo } from '../../terminal/format-age.ts'
import { formatTable } from '../../terminal/table.ts'

/** `muster cloud list` */
export function addCloudList(parent: Command, host: CommandHost): void {
  const command = parent.command('list').description('List the clouds you can use and their agent status')
  command.action(() => host.run(command, list))
}

async function list(deps: CliDeps): Promise<ExitCode> {
  const api = await openServer(deps)
  const clouds = await allItems((page) => api.clouds.list(page), { signal: deps.signal })
  const rows = clouds.map((cloud) => [
    referenceOf(cloud),
    stateOfCloud(cloud),
    cloud.report?.driver ?? '',
    cloud.report === undefined ? '' : String(cloud.report.machines),
    cloud.seenAt === undefined ? 'never' : timeAgo(deps, cloud.seenAt),
  ])
  const head = ['NAME', 'STATE', 'DRIVER', 'MACHINES', 'LAST SEEN']
  const none = 'No clouds. Add one: muster cloud add NAME'
  deps.terminal.print(rows.length === 0 ? none : formatTable(deps.terminal, head, rows))
  deps.terminal.printJson({ clouds })
  return EXIT.done
}
