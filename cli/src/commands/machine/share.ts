import { printable } from '@muster/protocol/encoding/printable.ts'
import { takeMachineOver } from '@muster/protocol/orders/guests.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { openOwnerClient } from '../../auth/owner-client.ts'
import { openServer } from '../../auth/server.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { notePendingRequests, updateGuests } from '../../machines/access-list.ts'
import { findMachine } from '../../machines/find-machine.ts'
import { addShareCommands } from '../../sharing/share-commands.ts'

const EXAMPLES = `
Examples:
  muster machine share lab-7                # List who has access
  muster machine share lab-7 bob            # Let bob view its status, context and apply results
  muster machine share lab-7 bob --to use   # Also let bob apply contexts, which amounts to root access
  muster machine share lab-7 alice/pool     # Let a group view it
  muster machine share lab-7 bob --to own   # Transfer ownership once bob accepts; you lose access

You sign each user's keys locally, and the machine verifies them. Members of an identity provider group (such as
cern:atlas) must request access, which you approve with "muster machine admit". Other users refer to the machine as
OWNER/NAME: muster machine apply alice/lab-7 atlas`

/** `muster machine share` and `muster machine unshare` */
export function addMachineShare(parent: Command, host: CommandHost): void {
  addShareCommands(parent, host, {
    noun: 'machine',
    rights: ['read', 'use', 'own'],
    defaultRight: 'read',
    examples: EXAMPLES,
    sharesOf: (api) => api.machines.shares,
    find: findMachine,
    afterChange: updateGuests,
    afterList: notePendingRequests,
  })
}

/** `muster machine take` */
export function addMachineTake(parent: Command, host: CommandHost): void {
  const command = parent
    .command('take')
    .description('Accept an ownership transfer of a machine')
    .argument('<machine>', 'OWNER/NAME')
  command.action((name: string) => host.run(command, (deps) => take(deps, name)))
}

async function take(deps: CliDeps, reference: string): Promise<ExitCode> {
  const api = await openServer(deps)
  const { id, name } = await findMachine(deps, api, reference)
  await takeMachineOver(await openOwnerClient(deps, api), id, deps.signal)
  const { value: machine } = await api.machines.get(id, { signal: deps.signal })
  deps.terminal.print(`You now own ${printable(name)}. Once it is online, it trusts only your browsers and CLIs.`)
  deps.terminal.printJson({ machine })
  return EXIT.done
}
