import { allItems } from '@muster/protocol/api/paging.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import { machinesWith } from '@muster/protocol/wire/contexts/contexts.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { openServer } from '../../auth/server.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { timeAgo } from '../../terminal/format-age.ts'
import { formatTable } from '../../terminal/table.ts'

interface ListOptions {
  readonly query?: string
}

/** `muster context list` */
export function addContextList(parent: Command, host: CommandHost): void {
  const command = parent
    .command('list')
    .description('List your contexts and those shared with you')
    .option('--query <text>', 'Filter by text in the name or description')
  command.action((options: ListOptions) => host.run(command, (deps) => listContexts(deps, options)))
}

async function listContexts(deps: CliDeps, options: ListOptions): Promise<ExitCode> {
  const api = await openServer(deps)
  const contexts = await allItems((page) => api.contexts.list({ ...page, ...options }), { signal: deps.signal })
  const shared = await allItems((page) => api.contexts.list({ ...page, ...options, isShared: true }), {
    signal: deps.signal,
  })
  const rows = [...contexts, ...shared].map((context) => [
    referenceOf(context),
    String(context.latest.version),
    context.latest.format === 'age' ? 'yes' : 'no',
    `${machinesWith(context)}${context.othersMachineCount ? ` (others: ${context.othersMachineCount})` : ''}`,
    timeAgo(deps, context.updatedAt),
    context.description,
  ])
  const head = ['NAME', 'VERSION', 'SEALED', 'PAIRED MACHINES', 'CHANGED', 'DESCRIPTION']
  deps.terminal.print(rows.length === 0 ? 'No contexts.' : formatTable(deps.terminal, head, rows))
  deps.terminal.printJson({ contexts, shared })
  return EXIT.done
}
