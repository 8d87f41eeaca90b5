import { shellWord } from '@muster/contexts/bootstrap/shell-quote.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { describeDoubt } from '@muster/protocol/orders/describe-doubt.ts'
import { admitGuests, letInBy, readGuests, type UserAccess } from '@muster/protocol/orders/guests.ts'
import type { ListDoubt } from '@muster/protocol/orders/seen-lists.ts'
import type { Client } from '@muster/protocol/wire/keyring.ts'
import type { Guest } from '@muster/protocol/wire/machine-access.ts'
import { isProvenGroup } from '@muster/protocol/wire/sharing.ts'
import type { ShareChange } from './commands/share.ts'
import { openOwnerClient } from './owner-client.ts'
import type { Shareable } from './sharing.ts'
import type { CliWorld } from './world.ts'

/**
 * Signs the keys of people who may use a machine from now on, and takes those of others from it.
 *
 * @throws {OrderError} unknown-client - the machines of the account do not obey this command line
 */
export async function updateGuests(world: CliWorld, api: ApiClient, change: ShareChange): Promise<object> {
  const { terminal, signal } = world
  const { thing, right, with: person } = change
  const client = await openOwnerClient(world, api)
  const isWanted = letInBy(right === undefined || right === 'read' ? undefined : person)
  const added = await admitGuests(client, thing.id, isWanted, signal)
  printAdmitted(world, added)
  if (isProvenGroup(person) && right === 'use') {
    terminal.note(
      'Members who want to apply contexts ask for it: "muster machine list" names them. Let each of them in.',
    )
  }
  const list = await readGuests(client, thing.id, signal)
  if (list.doubt !== undefined) noteDoubt(world, thing.name, list.doubt, list.void)
  const without = list.users.filter((user) => isWanted(user) && user.clients.length === 0)
  for (const { login } of without) {
    terminal.note(
      `${printable(login)} has no browser or command line with a key yet. Run this again when ${printable(login)} has opened the page of the machine.`,
    )
  }
  return admittedFacts(added)
}

/** Says whom a machine obeys from now on, with which clients. */
export function printAdmitted({ terminal }: CliWorld, added: readonly UserAccess[]): void {
  for (const { login, waiting } of added) {
    terminal.print(`The machine obeys ${printable(login)} now: ${clientWords(waiting)}.`)
  }
}

/** The same for programs. */
export function admittedFacts(added: readonly UserAccess[]): object {
  return { admitted: added.map(({ login, waiting }) => ({ login, keys: waiting.map(({ signing }) => signing) })) }
}

/** Names people with new browsers or command lines, which the machine does not obey yet. */
export async function noteWaiting(world: CliWorld, api: ApiClient, machine: Shareable): Promise<void> {
  const { terminal, signal } = world
  const list = await readGuests(await openOwnerClient(world, api), machine.id, signal)
  const { users, former, doubt } = list
  if (doubt !== undefined) return noteDoubt(world, machine.name, doubt, list.void)
  const name = shellWord(printable(machine.name))
  for (const { login, through, waiting, isDeclined = false } of users.filter((user) => user.waiting.length > 0)) {
    const who = printable(login)
    if (isDeclined) {
      terminal.note(`You have said no to ${who}. If you think better of it: muster machine admit ${name} ${who}`)
      continue
    }
    const groups = through.filter((one) => one !== login).map(printable)
    const of = groups.length === 0 ? '' : ` (${groups.join(', ')})`
    terminal.note(
      `${who}${of} waits to be let in: ${clientWords(waiting)}. Do so with: muster machine admit ${name} ${who}. Or say no: muster machine decline ${name} ${who}`,
    )
  }
  for (const { login } of former) {
    terminal.note(
      `The machine still has keys of ${printable(login)}, who may not use it any more. Open its page to remove them.`,
    )
  }
}

function noteDoubt({ terminal }: CliWorld, name: string, doubt: ListDoubt, guests: readonly Guest[]): void {
  const why = describeDoubt(doubt, { client: 'command line', follower: 'machine' })
  const people = guests.map(({ login }) => printable(login)).join(', ') || 'nobody'
  terminal.note(
    `The list of who may apply contexts has to be signed again. ${why}\nOn it: ${people}. Stop sharing with whom you do not mean, then run: muster machine admit ${shellWord(printable(name))} --renew`,
  )
}

function clientWords(clients: readonly Client[]): string {
  return clients.map(({ name, signing }) => `${printable(name)} (key ${signing.slice(0, 8)})`).join(', ')
}
