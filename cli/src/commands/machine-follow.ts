import { readableContext } from '@muster/contexts/context/readable-contexts.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { includesRight, referenceOf } from '@muster/protocol/wire/sharing.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { CliError } from '../cli-error.ts'
import type { CommandHost } from '../command-host.ts'
import { findMachine } from '../machine.ts'
import { nameOf } from '../machine-context.ts'
import { openOwnerClient, speakWith } from '../owner-client.ts'
import { openServer } from '../server.ts'
import type { CliWorld } from '../world.ts'

interface FollowOptions {
  readonly off?: boolean
}

/** `muster machine follow` */
export function addMachineFollow(parent: Command, host: CommandHost): void {
  const command = parent
    .command('follow')
    .description('let a machine apply new versions of its context by itself')
    .argument('<machine>', 'name or id')
    .option('--off', 'stop that')
    .addHelpText('after', '\nUndoing an apply, or giving the machine another context, stops it too.')
  command.action((wanted: string, options: FollowOptions) =>
    host.run(command, (world) => follow(world, wanted, options.off !== true)),
  )
}

async function follow(world: CliWorld, wanted: string, isFollowing: boolean): Promise<ExitCode> {
  const api = await openServer(world)
  const client = await openOwnerClient(world, api)
  const machine = await findMachine(world, api, wanted)
  const name = printable(machine.name)
  const owned = speakWith(world, client, machine)
  const { ticket, context } = await owned.look()
  if (context?.id === undefined && isFollowing) {
    throw new CliError('not-found', `${name} has no context of yours to follow`, {
      hint: `Give it one first: muster machine apply ${name} CONTEXT`,
    })
  }
  if (context?.id !== undefined && isFollowing) await requireOwn(world, api, name, context.id)
  const view = await owned.follow(ticket, isFollowing)
  const what = view.context === undefined ? 'its context' : printable(nameOf({ context: view.context }))
  world.terminal.print(
    view.isFollowing ? `${name} follows ${what}: new versions are applied by themselves.` : `${name} stays at ${what}.`,
  )
  world.terminal.printJson({ machineId: machine.id, name: machine.name, isFollowing: view.isFollowing })
  return EXIT.done
}

/** New versions are sent by whoever saves them: those of others are offered, and never follow by themselves. */
async function requireOwn(world: CliWorld, api: ApiClient, machine: string, contextId: string): Promise<void> {
  const context = await readableContext(api, contextId, { signal: world.signal })
  if (context === undefined || includesRight(context.right, 'edit')) return
  throw new CliError('not-allowed', `${machine} cannot follow ${printable(referenceOf(context))}, which is not yours`, {
    hint: `"muster machine show ${machine}" names new versions, and the command that applies them.`,
  })
}
