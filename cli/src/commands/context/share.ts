import { printable } from '@muster/protocol/encoding/printable.ts'
import { RIGHTS } from '@muster/protocol/wire/accounts/sharing.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { openServer } from '../../auth/server.ts'
import type { CommandHost } from '../../command-host.ts'
import { findContext, parseContextName } from '../../contexts/stored-context.ts'
import type { CliDeps } from '../../deps.ts'
import { addShareCommands } from '../../sharing/share-commands.ts'

const EXAMPLES = `
Examples:
  muster context share atlas                 # List who has access
  muster context share atlas bob             # Let bob apply and deploy it
  muster context share atlas bob --to edit   # Also let bob save new versions
  muster context share atlas alice/pool      # Share it with a group
  muster context share atlas bob --to own    # Transfer ownership once bob accepts

A sealed context stays sealed. Send its passphrase through a separate channel.`

/** `muster context share` and `muster context unshare` */
export function addContextShare(parent: Command, host: CommandHost): void {
  addShareCommands(parent, host, {
    noun: 'context',
    rights: RIGHTS,
    defaultRight: 'use',
    examples: EXAMPLES,
    sharesOf: (api) => api.contexts.shares,
    find: (deps, api, name) => findContext(deps, api, parseContextName(name)),
  })
}

/** `muster context take` */
export function addContextTake(parent: Command, host: CommandHost): void {
  const command = parent
    .command('take')
    .description('Accept an ownership transfer of a context')
    .argument('<context>', 'OWNER/NAME')
  command.action((name: string) => host.run(command, (deps) => take(deps, name)))
}

async function take(deps: CliDeps, name: string): Promise<ExitCode> {
  const api = await openServer(deps)
  const { id } = await findContext(deps, api, parseContextName(name))
  await api.contexts.shares.takeOver(id, { signal: deps.signal })
  const { value: context } = await api.contexts.get(id, { signal: deps.signal })
  deps.terminal.print(`You now own ${printable(context.name)}.`)
  deps.terminal.printJson({ context })
  return EXIT.done
}
