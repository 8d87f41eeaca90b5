import { printable } from '@muster/protocol/encoding/printable.ts'
import type { ContextChange } from '@muster/protocol/wire/contexts/contexts.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { openServer } from '../../auth/server.ts'
import type { CommandHost } from '../../command-host.ts'
import { findContext, parseContextName } from '../../contexts/stored-context.ts'
import type { CliDeps } from '../../deps.ts'

/** `muster context rename` */
export function addContextRename(parent: Command, host: CommandHost): void {
  const rename = parent
    .command('rename')
    .description('Rename a context')
    .argument('<context>', 'Context name')
    .argument('<new-name>', 'New name')
  rename.action((context: string, name: string) => host.run(rename, (deps) => change(deps, context, { name })))
}

async function change(deps: CliDeps, input: string, request: ContextChange): Promise<ExitCode> {
  const api = await openServer(deps)
  const { signal } = deps
  const { id, name } = await findContext(deps, api, parseContextName(input))
  const { etag } = await api.contexts.get(id, { signal })
  const { value: context } = await api.contexts.change(id, request, etag, { signal })
  deps.terminal.print(`Renamed ${printable(name)} to ${printable(context.name)}.`)
  deps.terminal.printJson({ context })
  return EXIT.done
}
