import { printable } from '@muster/protocol/encoding/printable.ts'
import { admitGuests, readGuests, renewGuests } from '@muster/protocol/orders/guests.ts'
import type { Machine } from '@muster/protocol/wire/machines.ts'
import { referenceOf } from '@muster/protocol/wire/sharing.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { CliError } from '../cli-error.ts'
import type { CommandHost } from '../command-host.ts'
import { findMachine } from '../machine.ts'
import { admittedFacts, printAdmitted } from '../machine-guests.ts'
import { openOwnerClient } from '../owner-client.ts'
import { openServer } from '../server.ts'
import { requireRight } from '../sharing.ts'
import type { CliWorld } from '../world.ts'

/** `muster machine admit` */
export function addMachineAdmit(parent: Command, host: CommandHost): void {
  const command = parent
    .command('admit')
    .description('let somebody apply contexts to a machine of yours who may use it and waits for that')
    .argument('<machine>', 'name or id')
    .argument('[person]', 'sign-in name')
    .option('--renew', 'sign the list of who may do so again, when it counts no longer')
    .addHelpText('after', '\nSee who waits, and whether the list counts: muster machine share MACHINE')
  command.action((name: string, person: string | undefined, { renew = false }: { readonly renew?: boolean }) =>
    host.run(command, (world) => {
      if ((person === undefined) !== renew) {
        throw new CliError('usage', 'Name the person to let in, or sign the whole list with --renew')
      }
      return person === undefined ? renewList(world, name) : admit(world, name, person)
    }),
  )
}

async function renewList(world: CliWorld, wanted: string): Promise<ExitCode> {
  const api = await openServer(world)
  const machine = await findMachine(world, api, wanted)
  const client = await openOwnerClient(world, api)
  await renewGuests(client, machine.id, () => true, world.signal)
  const { guests } = await readGuests(client, machine.id, world.signal)
  const people = guests.map(({ login }) => login)
  const words = people.map(printable).join(', ') || 'nobody else'
  world.terminal.print(`Signed. ${printable(machine.name)} obeys you, and ${words}.`)
  world.terminal.printJson({ machineId: machine.id, guests: people })
  return EXIT.done
}

async function admit(world: CliWorld, wanted: string, person: string): Promise<ExitCode> {
  const api = await openServer(world)
  const machine = await findMachine(world, api, wanted)
  const client = await openOwnerClient(world, api)
  const { users } = await readGuests(client, machine.id, world.signal)
  if (!users.some(({ login }) => login === person)) throw notWaiting(machine, person)
  const added = await admitGuests(client, machine.id, ({ login }) => login === person, world.signal)
  printAdmitted(world, added)
  if (added.length === 0) world.terminal.print(`The machine knows all clients of ${printable(person)} already.`)
  world.terminal.printJson({ machineId: machine.id, ...admittedFacts(added) })
  return EXIT.done
}

function notWaiting({ name }: Machine, person: string): CliError {
  return new CliError('not-found', `${printable(person)} does not wait for ${printable(name)}`, {
    hint: `See who does: muster machine share ${printable(name)}`,
  })
}

/** `muster machine decline` */
export function addMachineDecline(parent: Command, host: CommandHost): void {
  const command = parent
    .command('decline')
    .description('say no to somebody who waits to apply contexts to a machine of yours')
    .argument('<machine>', 'name or id')
    .argument('<person>', 'sign-in name')
    .addHelpText(
      'after',
      '\nWhoever was declined sees it, and may ask again. To let nobody ask: muster machine unshare',
    )
  command.action((name: string, person: string) => host.run(command, (world) => decline(world, name, person)))
}

async function decline(world: CliWorld, wanted: string, person: string): Promise<ExitCode> {
  const api = await openServer(world)
  const machine = await findMachine(world, api, wanted)
  const { users } = await readGuests(await openOwnerClient(world, api), machine.id, world.signal)
  const user = users.find(({ login, waiting }) => login === person && waiting.length > 0)
  if (user === undefined) throw notWaiting(machine, person)
  await api.machines.declineAccess(machine.id, user.accountId, { signal: world.signal })
  const isKnown = user.admitted.length > 0 ? ' What the machine obeys already stays.' : ''
  world.terminal.print(`${printable(person)} is not let in, and sees that.${isKnown}`)
  world.terminal.printJson({ machineId: machine.id, declined: person })
  return EXIT.done
}

/** `muster machine ask` */
export function addMachineAsk(parent: Command, host: CommandHost): void {
  const command = parent
    .command('ask')
    .description('ask the owner of a machine, which is shared with a group of yours, to let you apply contexts')
    .argument('<machine>', 'OWNER/NAME')
  command.action((name: string) => host.run(command, (world) => ask(world, name)))
}

async function ask(world: CliWorld, wanted: string): Promise<ExitCode> {
  const api = await openServer(world)
  const machine = await findMachine(world, api, wanted)
  if (machine.owner === undefined) throw new CliError('usage', `${printable(machine.name)} is yours`)
  requireRight(machine, 'use')
  // Its owner signs the keys of this command line.
  const client = await openOwnerClient(world, api)
  await api.machines.requestAccess(machine.id, { signal: world.signal })
  const key = client.party.keys.signing
  world.terminal.print(
    `${machine.owner} sees that you wait for ${printable(referenceOf(machine))}. Your key begins with ${key.slice(0, 8)}.`,
  )
  world.terminal.printJson({ machineId: machine.id, key })
  return EXIT.done
}
