import { shellWord } from '@muster/contexts/bootstrap/shell-quote.ts'
import { allItems } from '@muster/protocol/api/paging.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { machinesWith } from '@muster/protocol/wire/contexts.ts'
import { referenceOf } from '@muster/protocol/wire/sharing.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { timeAgo } from '../age.ts'
import type { CommandHost } from '../command-host.ts'
import { openServer } from '../server.ts'
import { formatTable } from '../table.ts'
import type { CliWorld } from '../world.ts'

interface ListOptions {
  readonly query?: string
}

/** `muster context list` */
export function addContextList(parent: Command, host: CommandHost): void {
  const command = parent
    .command('list')
    .description('list your contexts, the newest first, then those that others share with you')
    .option('--query <words>', 'only those with these words in name or description')
  command.action((options: ListOptions) => host.run(command, (world) => listContexts(world, options)))
}

async function listContexts(world: CliWorld, options: ListOptions): Promise<ExitCode> {
  const api = await openServer(world)
  const contexts = await allItems((page) => api.contexts.list({ ...page, ...options }), { signal: world.signal })
  const shared = await allItems((page) => api.contexts.list({ ...page, ...options, isShared: true }), {
    signal: world.signal,
  })
  const rows = [...contexts, ...shared].map((context) => [
    referenceOf(context),
    String(context.latest.version),
    context.latest.format === 'age' ? 'yes' : 'no',
    String(machinesWith(context)),
    timeAgo(world, context.updatedAt),
    context.description,
  ])
  const head = ['NAME', 'VERSION', 'SEALED', 'PAIRED MACHINES', 'CHANGED', 'DESCRIPTION']
  world.terminal.print(rows.length === 0 ? 'No contexts.' : formatTable(world.terminal, head, rows))
  for (const context of shared.filter(({ right }) => right === 'own')) {
    const name = referenceOf(context)
    world.terminal.note(
      `${printable(name)} is offered to you. Take it over with: muster context take ${shellWord(name)}`,
    )
  }
  world.terminal.printJson({ contexts, shared })
  return EXIT.done
}
