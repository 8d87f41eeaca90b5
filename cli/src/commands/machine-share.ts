import { printable } from '@muster/protocol/encoding/printable.ts'
import { takeMachineOver } from '@muster/protocol/orders/guests.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import type { CommandHost } from '../command-host.ts'
import { findMachine } from '../machine.ts'
import { noteWaiting, updateGuests } from '../machine-guests.ts'
import { openOwnerClient } from '../owner-client.ts'
import { openServer } from '../server.ts'
import type { CliWorld } from '../world.ts'
import { addShareCommands } from './share.ts'

const EXAMPLES = `
Examples:
  muster machine share lab-7                 with whom it is shared
  muster machine share lab-7 bob             bob sees its state, its context and how applies ended
  muster machine share lab-7 bob --to use    bob also applies contexts, and so can do all that root can
  muster machine share lab-7 alice/pool      all members of this group see it
  muster machine share lab-7 bob --to own    bob becomes its owner as soon as he takes it over, and you lose it

The machine itself checks the keys of those who may use it, and you sign them here. Members of an identity provider's
group (cern:atlas) ask to be let in, and you let each of them in: muster machine admit. The others name it OWNER/NAME:
muster machine apply alice/lab-7 atlas`

/** `muster machine share` and `muster machine unshare` */
export function addMachineShare(parent: Command, host: CommandHost): void {
  addShareCommands(parent, host, {
    noun: 'machine',
    rights: ['read', 'use', 'own'],
    usualRight: 'read',
    examples: EXAMPLES,
    sharesOf: (api) => api.machines.shares,
    find: findMachine,
    afterChange: updateGuests,
    afterList: noteWaiting,
  })
}

/** `muster machine take` */
export function addMachineTake(parent: Command, host: CommandHost): void {
  const command = parent
    .command('take')
    .description('become the owner of a machine that somebody offers you')
    .argument('<machine>', 'OWNER/NAME')
  command.action((name: string) => host.run(command, (world) => take(world, name)))
}

async function take(world: CliWorld, wanted: string): Promise<ExitCode> {
  const api = await openServer(world)
  const { id, name } = await findMachine(world, api, wanted)
  await takeMachineOver(await openOwnerClient(world, api), id, world.signal)
  const { value: machine } = await api.machines.get(id, { signal: world.signal })
  world.terminal.print(
    `${printable(name)} is yours now. It obeys your browsers and command lines alone, as soon as it is online.`,
  )
  world.terminal.printJson({ machine })
  return EXIT.done
}
