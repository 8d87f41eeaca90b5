import { entryLink } from '@muster/contexts/market/entry-link.ts'
import { isCluster } from '@muster/protocol/wire/market.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import type { CommandHost } from '../command-host.ts'
import { readParameterOptions } from '../context-parameters.ts'
import { findEntry } from '../market.ts'
import { openServer } from '../server.ts'
import { parseContextName } from '../stored-context.ts'
import type { CliWorld } from '../world.ts'

/** `muster market link` */
export function addMarketLink(parent: Command, host: CommandHost): void {
  const command = parent
    .command('link')
    .description('print a link to an entry for other sites, with values filled in')
    .argument('<context>', 'OWNER/NAME')
    .option('--set <name=value>', 'value for a parameter, no secret; may be repeated', collect, [])
  command.action((name: string, { set }: { set: readonly string[] }) =>
    host.run(command, (world) => printLink(world, name, set)),
  )
}

function collect(value: string, before: readonly string[]): readonly string[] {
  return [...before, value]
}

async function printLink(world: CliWorld, name: string, set: readonly string[]): Promise<ExitCode> {
  const api = await openServer(world)
  const { signal } = world
  const { id, version, ...entry } = await findEntry(world, api, parseContextName(name))
  // The definition of a cluster has no parameters.
  const body = isCluster({ id }) ? '' : (await api.contexts.version(id, version, { signal })).body
  const values = await readParameterOptions(world, body, { set })
  const link = entryLink((await api.meta({ signal })).url, entry.owner, entry.name, values)
  world.terminal.print(link)
  world.terminal.printJson({ link })
  return EXIT.done
}
