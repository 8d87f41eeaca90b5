import { readableContext } from '@muster/contexts/context/readable-contexts.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { nameOf } from '@muster/protocol/orders/owned-machine.ts'
import { includesRight, referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { connectToMachine, openOwnerClient } from '../../auth/owner-client.ts'
import { openServer } from '../../auth/server.ts'
import { CliError } from '../../cli-error.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { findMachine } from '../../machines/find-machine.ts'

interface FollowOptions {
  readonly off?: boolean
}

/** `muster machine follow` */
export function addMachineFollow(parent: Command, host: CommandHost): void {
  const command = parent
    .command('follow')
    .description("Automatically apply new versions of a machine's context")
    .argument('<machine>', 'Machine name or ID')
    .option('--off', 'Turn off automatic updates')
    .addHelpText('after', '\nUndoing an apply or applying a different context also turns off automatic updates.')
  command.action((reference: string, options: FollowOptions) =>
    host.run(command, (deps) => follow(deps, reference, options.off !== true)),
  )
}

async function follow(deps: CliDeps, reference: string, isFollowing: boolean): Promise<ExitCode> {
  const api = await openServer(deps)
  const client = await openOwnerClient(deps, api)
  const machine = await findMachine(deps, api, reference)
  const name = printable(machine.name)
  const owned = connectToMachine(deps, client, machine)
  const { ticket, context } = await owned.inspect()
  if (context?.id === undefined && isFollowing) {
    throw new CliError('not-found', `${name} does not use any of your contexts`, {
      hint: `Apply one first: muster machine apply ${name} CONTEXT`,
    })
  }
  if (context?.id !== undefined && isFollowing) await requireOwn(deps, api, name, context.id)
  const view = await owned.follow(ticket, isFollowing)
  const what = view.context === undefined ? 'its context' : printable(nameOf({ context: view.context }))
  deps.terminal.print(
    view.isFollowing
      ? `${name} now follows ${what}. New versions are applied automatically.`
      : `${name} stays at ${what}.`,
  )
  deps.terminal.printJson({ machineId: machine.id, name: machine.name, isFollowing: view.isFollowing })
  return EXIT.done
}

/** New versions are pushed by the client that saves them, so a machine cannot follow another user's context. */
async function requireOwn(deps: CliDeps, api: ApiClient, machine: string, contextId: string): Promise<void> {
  const context = await readableContext(api, contextId, { signal: deps.signal })
  if (context === undefined || includesRight(context.right, 'edit')) return
  throw new CliError(
    'not-allowed',
    `${machine} cannot follow ${printable(referenceOf(context))} because you do not own it`,
    {
      hint: `"muster machine show ${machine}" lists new versions and the command to apply them.`,
    },
  )
}
