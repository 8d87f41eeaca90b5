import { printable } from '@muster/protocol/encoding/printable.ts'
import type { ContextChange } from '@muster/protocol/wire/contexts/contexts.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { openServer } from '../../auth/server.ts'
import type { CommandHost } from '../../command-host.ts'
import { findContext, parseContextName } from '../../contexts/stored-context.ts'
import type { CliDeps } from '../../deps.ts'

/** `muster context rename` and `muster context describe` */
export function addContextRename(parent: Command, host: CommandHost): void {
  const rename = parent
    .command('rename')
    .description('Rename a context')
    .argument('<context>', 'Context name')
    .argument('<new-name>', 'New name')
  rename.action((context: string, name: string) => host.run(rename, (deps) => change(deps, context, { name })))

  const describe = parent
    .command('describe')
    .description('Set the description of a context')
    .argument('<context>', 'Context name')
    .argument('<description>', 'New description')
  describe.action((context: string, description: string) =>
    host.run(describe, (deps) => change(deps, context, { description })),
  )
}

async function change(deps: CliDeps, input: string, request: ContextChange): Promise<ExitCode> {
  const api = await openServer(deps)
  const { signal } = deps
  const { id, name } = await findContext(deps, api, parseContextName(input))
  const { etag } = await api.contexts.get(id, { signal })
  const { value: context } = await api.contexts.change(id, request, etag, { signal })
  const isRenamed = request.name !== undefined
  deps.terminal.print(
    `${isRenamed ? `Renamed ${printable(name)} to ${printable(context.name)}.` : `Updated the description of ${printable(name)}: ${printable(context.description)}`}`,
  )
  deps.terminal.printJson({ context })
  return EXIT.done
}
