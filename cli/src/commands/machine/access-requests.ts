import { printable } from '@muster/protocol/encoding/printable.ts'
import { admitGuests, readGuests, renewGuests } from '@muster/protocol/orders/guests.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { Machine } from '@muster/protocol/wire/machines/machines.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { openOwnerClient } from '../../auth/owner-client.ts'
import { openServer } from '../../auth/server.ts'
import { CliError } from '../../cli-error.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { admittedFacts, printAdmitted } from '../../machines/access-list.ts'
import { findMachine } from '../../machines/find-machine.ts'
import { requireRight } from '../../sharing/permissions.ts'

/** `muster machine admit` */
export function addMachineAdmit(parent: Command, host: CommandHost): void {
  const command = parent
    .command('admit')
    .description("Approve a user's request to apply contexts to your machine")
    .argument('<machine>', 'Machine name or ID')
    .argument('[person]', 'Username')
    .option('--renew', 'Re-sign the access list if it is no longer valid')
    .addHelpText(
      'after',
      '\nTo see pending requests and the status of the access list, run: muster machine share MACHINE',
    )
  command.action((name: string, person: string | undefined, { renew = false }: { readonly renew?: boolean }) =>
    host.run(command, (deps) => {
      if ((person === undefined) !== renew) {
        throw new CliError('usage', 'Specify either a user to approve or --renew to re-sign the whole list')
      }
      return person === undefined ? renewList(deps, name) : admit(deps, name, person)
    }),
  )
}

async function renewList(deps: CliDeps, reference: string): Promise<ExitCode> {
  const api = await openServer(deps)
  const machine = await findMachine(deps, api, reference)
  const client = await openOwnerClient(deps, api)
  await renewGuests(client, machine.id, () => true, deps.signal)
  const { guests } = await readGuests(client, machine.id, deps.signal)
  const people = guests.map(({ login }) => login)
  const trusted = people.map(printable).join(', ') || 'nobody else'
  deps.terminal.print(`Access list signed. ${printable(machine.name)} trusts you and ${trusted}.`)
  deps.terminal.printJson({ machineId: machine.id, guests: people })
  return EXIT.done
}

async function admit(deps: CliDeps, reference: string, person: string): Promise<ExitCode> {
  const api = await openServer(deps)
  const machine = await findMachine(deps, api, reference)
  const client = await openOwnerClient(deps, api)
  const { users } = await readGuests(client, machine.id, deps.signal)
  if (!users.some(({ login }) => login === person)) throw notWaiting(machine, person)
  const added = await admitGuests(client, machine.id, ({ login }) => login === person, deps.signal)
  printAdmitted(deps, added)
  if (added.length === 0) deps.terminal.print(`The machine already trusts all of ${printable(person)}'s clients.`)
  deps.terminal.printJson({ machineId: machine.id, ...admittedFacts(added) })
  return EXIT.done
}

function notWaiting({ name }: Machine, person: string): CliError {
  return new CliError('not-found', `${printable(person)} has no pending request for ${printable(name)}`, {
    hint: `See pending requests: muster machine share ${printable(name)}`,
  })
}

/** `muster machine decline` */
export function addMachineDecline(parent: Command, host: CommandHost): void {
  const command = parent
    .command('decline')
    .description("Decline a user's request to apply contexts to your machine")
    .argument('<machine>', 'Machine name or ID')
    .argument('<person>', 'Username')
    .addHelpText(
      'after',
      '\nThe user sees that you declined and can request access again. To prevent that, run: muster machine unshare',
    )
  command.action((name: string, person: string) => host.run(command, (deps) => decline(deps, name, person)))
}

async function decline(deps: CliDeps, reference: string, person: string): Promise<ExitCode> {
  const api = await openServer(deps)
  const machine = await findMachine(deps, api, reference)
  const { users } = await readGuests(await openOwnerClient(deps, api), machine.id, deps.signal)
  const user = users.find(({ login, waiting }) => login === person && waiting.length > 0)
  if (user === undefined) throw notWaiting(machine, person)
  await api.machines.declineAccess(machine.id, user.accountId, { signal: deps.signal })
  const isKnown = user.admitted.length > 0 ? ' Their previously approved clients keep access.' : ''
  deps.terminal.print(`Declined the request from ${printable(person)}, who can see that you declined.${isKnown}`)
  deps.terminal.printJson({ machineId: machine.id, declined: person })
  return EXIT.done
}

/** `muster machine request-access` */
export function addMachineRequestAccess(parent: Command, host: CommandHost): void {
  const command = parent
    .command('request-access')
    .description('Request permission to apply contexts to a machine shared with your group')
    .argument('<machine>', 'OWNER/NAME')
  command.action((name: string) => host.run(command, (deps) => requestAccess(deps, name)))
}

async function requestAccess(deps: CliDeps, reference: string): Promise<ExitCode> {
  const api = await openServer(deps)
  const machine = await findMachine(deps, api, reference)
  if (machine.owner === undefined) throw new CliError('usage', `You already own ${printable(machine.name)}`)
  requireRight(machine, 'use')
  // Registers this CLI's keys, which the machine's owner will sign.
  const client = await openOwnerClient(deps, api)
  await api.machines.requestAccess(machine.id, { signal: deps.signal })
  const key = client.party.keys.signing
  deps.terminal.print(
    `Sent ${machine.owner} an access request for ${printable(referenceOf(machine))}. Your key starts with ${key.slice(0, 8)}.`,
  )
  deps.terminal.printJson({ machineId: machine.id, key })
  return EXIT.done
}
