import { entryLink } from '@muster/contexts/market/entry-link.ts'
import { isCluster } from '@muster/protocol/wire/contexts/market.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { openServer } from '../../auth/server.ts'
import type { CommandHost } from '../../command-host.ts'
import { readParameterOptions } from '../../contexts/parameters.ts'
import { parseContextName } from '../../contexts/stored-context.ts'
import type { CliDeps } from '../../deps.ts'
import { collect } from '../../option-parsers.ts'
import { findEntry } from './find-entry.ts'

/** `muster market link` */
export function addMarketLink(parent: Command, host: CommandHost): void {
  const command = parent
    .command('link')
    .description('Print a shareable link to an entry, with optional parameter values')
    .argument('<context>', 'OWNER/NAME')
    .option('--set <name=value>', 'Set a non-secret parameter (repeatable)', collect, [])
  command.action((name: string, { set }: { set: readonly string[] }) =>
    host.run(command, (deps) => printLink(deps, name, set)),
  )
}

async function printLink(deps: CliDeps, name: string, set: readonly string[]): Promise<ExitCode> {
  const api = await openServer(deps)
  const { signal } = deps
  const { id, version, ...entry } = await findEntry(deps, api, parseContextName(name))
  // Cluster definitions have no parameters.
  const body = isCluster({ id }) ? '' : (await api.contexts.version(id, version, { signal })).body
  const values = await readParameterOptions(deps, body, { set })
  const link = entryLink((await api.meta({ signal })).url, entry.owner, entry.name, values)
  deps.terminal.print(link)
  deps.terminal.printJson({ link })
  return EXIT.done
}
