import { quoteForDisplay } from '@muster/contexts/bootstrap/shell-quote.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatStaleList } from '@muster/protocol/orders/format-stale-list.ts'
import { admitGuests, admittedByShare, readGuests, type UserAccess } from '@muster/protocol/orders/guests.ts'
import type { StaleReason } from '@muster/protocol/orders/seen-lists.ts'
import type { Client } from '@muster/protocol/wire/accounts/keyring.ts'
import { isProvenGroup } from '@muster/protocol/wire/accounts/sharing.ts'
import type { Guest } from '@muster/protocol/wire/machines/machine-access.ts'
import { openOwnerClient } from '../auth/owner-client.ts'
import type { CliDeps } from '../deps.ts'
import type { Shareable } from '../sharing/permissions.ts'
import type { ShareChange } from '../sharing/share-commands.ts'

/**
 * Updates a machine's access list: signs the keys of users who gained access and removes those of users who lost it.
 *
 * @throws {OrderError} unknown-client - the account's machines do not trust this CLI
 */
export async function updateGuests(deps: CliDeps, api: ApiClient, change: ShareChange): Promise<object> {
  const { terminal, signal } = deps
  const { thing: resource, right, with: person } = change
  const client = await openOwnerClient(deps, api)
  const shouldAdmit = admittedByShare(right === undefined || right === 'read' ? undefined : person)
  const added = await admitGuests(client, resource.id, shouldAdmit, signal)
  printAdmitted(deps, added)
  if (isProvenGroup(person) && right === 'use') {
    terminal.note(
      'Group members must request access to apply contexts. "muster machine list" shows their requests; approve each one.',
    )
  }
  const list = await readGuests(client, resource.id, signal)
  if (list.staleReason !== undefined) noteInvalidList(deps, resource.name, list.staleReason, list.void)
  const without = list.users.filter((user) => shouldAdmit(user) && user.clients.length === 0)
  for (const { login } of without) {
    terminal.note(
      `${printable(login)} has no browser or CLI key yet. Run this again after ${printable(login)} has opened the machine's page.`,
    )
  }
  return admittedFacts(added)
}

/** Prints the newly trusted users and their clients. */
export function printAdmitted({ terminal }: CliDeps, added: readonly UserAccess[]): void {
  for (const { login, waiting } of added) {
    terminal.print(`The machine now trusts ${printable(login)}: ${formatClients(waiting)}.`)
  }
}

/** Converts the newly trusted users for `--json`. */
export function admittedFacts(added: readonly UserAccess[]): object {
  return { admitted: added.map(({ login, waiting }) => ({ login, keys: waiting.map(({ signing }) => signing) })) }
}

/** Prints pending access requests, which come from clients that the machine does not trust yet. */
export async function notePendingRequests(deps: CliDeps, api: ApiClient, machine: Shareable): Promise<void> {
  const { terminal, signal } = deps
  const list = await readGuests(await openOwnerClient(deps, api), machine.id, signal)
  const { users, former, staleReason } = list
  if (staleReason !== undefined) return noteInvalidList(deps, machine.name, staleReason, list.void)
  const name = quoteForDisplay(printable(machine.name))
  for (const { login, through, waiting, isDeclined = false } of users.filter((user) => user.waiting.length > 0)) {
    const who = printable(login)
    if (isDeclined) {
      terminal.note(`You declined the request from ${who}. To approve it anyway: muster machine admit ${name} ${who}`)
      continue
    }
    const groups = through.filter((one) => one !== login).map(printable)
    const of = groups.length === 0 ? '' : ` (${groups.join(', ')})`
    terminal.note(
      `${who}${of} requests access: ${formatClients(waiting)}. Approve: muster machine admit ${name} ${who}. Decline: muster machine decline ${name} ${who}`,
    )
  }
  for (const { login } of former) {
    terminal.note(
      `The machine still trusts the keys of ${printable(login)}, who no longer has access. Remove them on the machine's page in the web UI.`,
    )
  }
}

function noteInvalidList(
  { terminal }: CliDeps,
  name: string,
  staleReason: StaleReason,
  guests: readonly Guest[],
): void {
  const why = formatStaleList(staleReason, { client: 'CLI', follower: 'machine' })
  const people = guests.map(({ login }) => printable(login)).join(', ') || 'nobody'
  terminal.note(
    `The access list must be re-signed. ${why}\nCurrently listed: ${people}. Unshare anyone who should not have access, then run: muster machine admit ${quoteForDisplay(printable(name))} --renew`,
  )
}

function formatClients(clients: readonly Client[]): string {
  return clients.map(({ name, signing }) => `${printable(name)} (key ${signing.slice(0, 8)})`).join(', ')
}
