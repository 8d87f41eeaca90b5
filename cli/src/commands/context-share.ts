import { printable } from '@muster/protocol/encoding/printable.ts'
import { RIGHTS } from '@muster/protocol/wire/sharing.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import type { CommandHost } from '../command-host.ts'
import { openServer } from '../server.ts'
import { findContext, parseContextName } from '../stored-context.ts'
import type { CliWorld } from '../world.ts'
import { addShareCommands } from './share.ts'

const EXAMPLES = `
Examples:
  muster context share atlas                   with whom it is shared
  muster context share atlas bob               bob may apply it to his machines, and deploy it
  muster context share atlas bob --to edit     bob may publish new versions, too
  muster context share atlas alice/pool        all members of this group may use it
  muster context share atlas bob --to own      bob becomes its owner as soon as he takes it over

A sealed context stays sealed: give its passphrase to them yourself, by another way.`

/** `muster context share` and `muster context unshare` */
export function addContextShare(parent: Command, host: CommandHost): void {
  addShareCommands(parent, host, {
    noun: 'context',
    rights: RIGHTS,
    usualRight: 'use',
    examples: EXAMPLES,
    sharesOf: (api) => api.contexts.shares,
    find: (world, api, name) => findContext(world, api, parseContextName(name)),
  })
}

/** `muster context take` */
export function addContextTake(parent: Command, host: CommandHost): void {
  const command = parent
    .command('take')
    .description('become the owner of a context that somebody offers you')
    .argument('<context>', 'OWNER/NAME')
  command.action((name: string) => host.run(command, (world) => take(world, name)))
}

async function take(world: CliWorld, name: string): Promise<ExitCode> {
  const api = await openServer(world)
  const { id } = await findContext(world, api, parseContextName(name))
  await api.contexts.shares.takeOver(id, { signal: world.signal })
  const { value: context } = await api.contexts.get(id, { signal: world.signal })
  world.terminal.print(`${printable(context.name)} is yours now.`)
  world.terminal.printJson({ context })
  return EXIT.done
}
