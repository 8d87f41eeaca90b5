import { printable } from '@muster/protocol/encoding/printable.ts'
import type { ContextChange } from '@muster/protocol/wire/contexts.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import type { CommandHost } from '../command-host.ts'
import { openServer } from '../server.ts'
import { findContext, parseContextName } from '../stored-context.ts'
import type { CliWorld } from '../world.ts'

/** `muster context rename` and `muster context describe` */
export function addContextRename(parent: Command, host: CommandHost): void {
  const rename = parent
    .command('rename')
    .description('give a context of yours another name')
    .argument('<context>', 'its name')
    .argument('<new-name>', 'the new name')
  rename.action((context: string, name: string) => host.run(rename, (world) => change(world, context, { name })))

  const describe = parent
    .command('describe')
    .description('say what a context of yours is for')
    .argument('<context>', 'its name')
    .argument('<description>', 'a sentence or two')
  describe.action((context: string, description: string) =>
    host.run(describe, (world) => change(world, context, { description })),
  )
}

async function change(world: CliWorld, input: string, wish: ContextChange): Promise<ExitCode> {
  const api = await openServer(world)
  const { signal } = world
  const { id, name } = await findContext(world, api, parseContextName(input))
  const { etag } = await api.contexts.get(id, { signal })
  const { value: context } = await api.contexts.change(id, wish, etag, { signal })
  const isRenamed = wish.name !== undefined
  world.terminal.print(
    `${printable(name)} is now ${isRenamed ? 'named' : 'for'}: ${printable(isRenamed ? context.name : context.description)}`,
  )
  world.terminal.printJson({ context })
  return EXIT.done
}
