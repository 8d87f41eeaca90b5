import { printable } from '@muster/protocol/encoding/printable.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { openServer } from '../../auth/server.ts'
import { CliError } from '../../cli-error.ts'
import type { CommandHost } from '../../command-host.ts'
import { parseContextName } from '../../contexts/stored-context.ts'
import type { CliDeps } from '../../deps.ts'
import { findEntry, findPublishable } from './find-entry.ts'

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
    .description('Mark a published context as deprecated')
    .argument('<context>', 'Name of your context')
    .option('--reason <text>', 'One-sentence reason, shown to users')
    .option('--successor <context>', 'Recommended replacement: OWNER/NAME, or NAME for one of yours')
    .option('--end', 'Remove the deprecation')
    .option('--cluster', 'Deprecate a cluster definition instead of a context')
  command.action((name: string, options: DeprecateOptions) =>
    host.run(command, (deps) => deprecate(deps, name, options)),
  )
}

async function deprecate(deps: CliDeps, name: string, options: DeprecateOptions): Promise<ExitCode> {
  const { reason, successor, end = false, cluster = false } = options
  if (end === (reason !== undefined)) throw new CliError('usage', 'Specify either --reason "one sentence" or --end')
  const api = await openServer(deps)
  const { signal } = deps
  const { id } = await findPublishable(deps, api, parseContextName(name), cluster)
  const next = successor === undefined ? undefined : await findEntry(deps, api, parseContextName(successor))
  if (reason === undefined) await api.market.endDeprecation(id, { signal })
  else {
    const request = { reason, ...(next === undefined ? {} : { successor: next.id }) }
    await api.market.deprecate(id, request, { signal })
  }
  deps.terminal.print(`${printable(name)} is ${end ? 'no longer ' : ''}deprecated.`)
  deps.terminal.printJson({ id, isDeprecated: !end })
  return EXIT.done
}
