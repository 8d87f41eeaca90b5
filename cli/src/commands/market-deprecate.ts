import { printable } from '@muster/protocol/encoding/printable.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { CliError } from '../cli-error.ts'
import type { CommandHost } from '../command-host.ts'
import { findEntry, findOwnThing } from '../market.ts'
import { openServer } from '../server.ts'
import { parseContextName } from '../stored-context.ts'
import type { CliWorld } from '../world.ts'

interface DeprecateOptions {
  readonly reason?: string
  readonly successor?: string
  readonly end?: boolean
  readonly cluster?: boolean
}

/** `muster market deprecate` */
export function addMarketDeprecate(parent: Command, host: CommandHost): void {
  const command = parent
    .command('deprecate')
    .description('tell everybody who finds or uses it that a published context is outdated')
    .argument('<context>', 'name of your context')
    .option('--reason <text>', 'why, in one sentence')
    .option('--successor <context>', 'what to take instead: OWNER/NAME, or NAME of your own')
    .option('--end', 'take that back')
    .option('--cluster', 'it is the definition of a cluster')
  command.action((name: string, options: DeprecateOptions) =>
    host.run(command, (world) => deprecate(world, name, options)),
  )
}

async function deprecate(world: CliWorld, name: string, options: DeprecateOptions): Promise<ExitCode> {
  const { reason, successor, end = false, cluster = false } = options
  if (end === (reason !== undefined)) throw new CliError('usage', 'Give either --reason "one sentence" or --end')
  const api = await openServer(world)
  const { signal } = world
  const { id } = await findOwnThing(world, api, parseContextName(name), cluster)
  const next = successor === undefined ? undefined : await findEntry(world, api, parseContextName(successor))
  if (reason === undefined) await api.market.endDeprecation(id, { signal })
  else {
    const wish = { reason, ...(next === undefined ? {} : { successor: next.id }) }
    await api.market.deprecate(id, wish, { signal })
  }
  world.terminal.print(`${printable(name)} is ${end ? 'no longer ' : ''}deprecated.`)
  world.terminal.printJson({ id, isDeprecated: !end })
  return EXIT.done
}
