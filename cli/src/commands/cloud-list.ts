import { allItems } from '@muster/protocol/api/paging.ts'
import { referenceOf } from '@muster/protocol/wire/sharing.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { timeAgo } from '../age.ts'
import { stateOfCloud } from '../cloud.ts'
import type { CommandHost } from '../command-host.ts'
import { openServer } from '../server.ts'
import { formatTable } from '../table.ts'
import type { CliWorld } from '../world.ts'

/** `muster cloud list` */
export function addCloudList(parent: Command, host: CommandHost): void {
  const command = parent.command('list').description('list the clouds that you can use, and the state of their agents')
  command.action(() => host.run(command, list))
}

async function list(world: CliWorld): Promise<ExitCode> {
  const api = await openServer(world)
  const clouds = await allItems((page) => api.clouds.list(page), { signal: world.signal })
  const rows = clouds.map((cloud) => [
    referenceOf(cloud),
    stateOfCloud(cloud),
    cloud.report?.driver ?? '',
    cloud.report === undefined ? '' : String(cloud.report.machines),
    cloud.seenAt === undefined ? 'never' : timeAgo(world, cloud.seenAt),
  ])
  const head = ['NAME', 'STATE', 'KIND', 'MACHINES', 'LAST SEEN']
  const none = 'No clouds. Add one: muster cloud add NAME'
  world.terminal.print(rows.length === 0 ? none : formatTable(world.terminal, head, rows))
  for (const cloud of clouds.filter(({ offer }) => offer !== undefined)) {
    const name = referenceOf(cloud)
    world.terminal.note(
      `${name} is offered to you. Take it over with: muster cloud take ${name}. Or decline: muster cloud decline ${name}`,
    )
  }
  world.terminal.printJson({ clouds })
  return EXIT.done
}
