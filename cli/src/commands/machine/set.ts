import { readableContext } from '@muster/contexts/context/readable-contexts.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { nameOf } from '@muster/protocol/orders/owned-machine.ts'
import { includesRight, referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { Machine } from '@muster/protocol/wire/machines/machines.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { Command } from 'commander'
import { connectToMachine, openOwnerClient } from '../../auth/owner-client.ts'
import { openServer } from '../../auth/server.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { findMachine } from '../../machines/find-machine.ts'

interface SetOptions {
  readonly name?: string
  readonly autoUpdate?: boolean
}

/** `muster machine set` */
export function addMachineSet(parent: Command, host: CommandHost): void {
  const command = parent
    .command('set')
    .description('Rename a paired machine, or turn its automatic updates on or off')
    .argument('<machine>', 'Machine name or ID')
    .option('--name <name>', 'New name in your list; the hostname does not change')
    .option('--auto-update', 'Apply new versions of its context automatically')
    .option('--no-auto-update', 'Stay at the current version')
    .addHelpText('after', '\nUndoing an apply or applying a different context also turns off automatic updates.')
  command.action((reference: string, options: SetOptions) => host.run(command, (deps) => set(deps, reference, options)))
}

async function set(deps: CliDeps, reference: string, { name, autoUpdate }: SetOptions): Promise<ExitCode> {
  if (name === undefined && autoUpdate === undefined) {
    throw new CliError('usage', 'Nothing to change', { hint: 'Add --name, --auto-update or --no-auto-update.' })
  }
  const api = await openServer(deps)
  const found = await findMachine(deps, api, reference)
  // First, because it fails if the machine is offline.
  const isFollowing = autoUpdate === undefined ? undefined : await setFollowing(deps, api, found, autoUpdate)
  const machine = name === undefined ? found : await rename(deps, api, found, name)
  deps.terminal.printJson({ machineId: machine.id, name: machine.name, isFollowing })
  return EXIT.done
}

async function rename({ terminal, signal }: CliDeps, api: ApiClient, found: Machine, name: string): Promise<Machine> {
  const { etag } = await api.machines.get(found.id, { signal })
  const { value: machine } = await api.machines.change(found.id, { name }, etag, { signal })
  terminal.print(`Renamed ${printable(found.name)} to ${printable(machine.name)}.`)
  return machine
}

/** @returns the setting that the machine reports afterward */
async function setFollowing(deps: CliDeps, api: ApiClient, machine: Machine, isFollowing: boolean): Promise<boolean> {
  const client = await openOwnerClient(deps, api)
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
  return view.isFollowing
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
