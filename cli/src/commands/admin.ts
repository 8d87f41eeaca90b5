import { allItems } from '@muster/protocol/api/paging.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatDeletion } from '@muster/protocol/format/account-deletion.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { Moderation } from '@muster/protocol/wire/contexts/market.ts'
import type { AdministeredAccount } from '@muster/protocol/wire/coordinator/administration.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { addConfirmation, type Confirmation, inConfirmedSession } from '../auth/confirmed-session.ts'
import { openServer } from '../auth/server.ts'
import { CliError } from '../cli-error.ts'
import type { CommandHost } from '../command-host.ts'
import { parseContextName } from '../contexts/stored-context.ts'
import type { CliDeps } from '../deps.ts'
import { timeAgo } from '../terminal/format-age.ts'
import { formatTable } from '../terminal/table.ts'
import { addSystemCommands } from './admin-system.ts'
import { findEntry } from './market/find-entry.ts'

/** `muster admin …`, for operators of the coordinator */
export function addAdminCommands(parent: Command, host: CommandHost): void {
  addSystemCommands(parent, host)

  const accounts = parent
    .command('accounts')
    .description('List all accounts, newest first')
    .option('--login <part>', 'Filter by part of the username')
  accounts.action(({ login }: { login?: string }) => host.run(accounts, (deps) => listAccounts(deps, login)))

  const machines = parent
    .command('machines')
    .description('List the status of all paired machines, newest first')
    .option('--failed', 'Show only machines whose last apply failed')
  machines.action(({ failed = false }: { failed?: boolean }) =>
    host.run(machines, (deps) => listMachines(deps, failed)),
  )

  const groups = parent.command('groups').description('List all groups, newest first')
  groups.action(() => host.run(groups, listGroups))

  const providers = parent.command('providers').description('List identity providers and their problems')
  providers.action(() => host.run(providers, listProviders))

  addMarketAdministration(parent, host)

  const appoint = addConfirmation(parent.command('appoint'))
    .description('Grant the operator role to a user')
    .argument('<login>', 'Username')
  appoint.action((login: string, options: Confirmation) =>
    host.run(appoint, (deps) => changeOperator(deps, login, true, options)),
  )

  const dismiss = addConfirmation(parent.command('dismiss'))
    .description('Revoke the operator role from a user')
    .argument('<login>', 'Username')
  dismiss.action((login: string, options: Confirmation) =>
    host.run(dismiss, (deps) => changeOperator(deps, login, false, options)),
  )

  const suspend = addConfirmation(parent.command('suspend'))
    .description('Lock a user out; their data is kept and their machines keep running')
    .argument('<login>', 'Username')
  suspend.action((login: string, options: Confirmation) =>
    host.run(suspend, (deps) => changeSuspension(deps, login, true, options)),
  )

  const resume = addConfirmation(parent.command('resume'))
    .description('Let a suspended user sign in again')
    .argument('<login>', 'Username')
  resume.action((login: string, options: Confirmation) =>
    host.run(resume, (deps) => changeSuspension(deps, login, false, options)),
  )

  const remove = addConfirmation(parent.command('delete'))
    .description('Permanently delete an account and everything it owns')
    .argument('<login>', 'Username')
    .option('-y, --yes', 'Skip the confirmation prompt (you still need to re-authenticate)')
  remove.action((login: string, options: DeleteOptions) =>
    host.run(remove, (deps) => deleteAccount(deps, login, options)),
  )
}

async function changeSuspension(
  deps: CliDeps,
  login: string,
  isSuspended: boolean,
  confirmation: Confirmation,
): Promise<ExitCode> {
  const call = { signal: deps.signal }
  await inConfirmedSession(deps, confirmation, isSuspended ? 'suspend an account' : 'resume an account', (api) =>
    isSuspended ? api.administration.suspend(login, call) : api.administration.resume(login, call),
  )
  deps.terminal.print(isSuspended ? `${login} is suspended.` : `${login} can sign in again.`)
  if (isSuspended)
    deps.terminal.note(`Their machines and clusters keep running. To undo this, run: muster admin resume ${login}`)
  deps.terminal.printJson({ login, isSuspended })
  return EXIT.done
}

interface DeleteOptions extends Confirmation {
  readonly yes?: boolean
}

async function deleteAccount(deps: CliDeps, login: string, { yes, ...confirmation }: DeleteOptions): Promise<ExitCode> {
  const { terminal, signal } = deps
  const { administration } = await openServer(deps)
  const matches = await allItems((page) => administration.accounts({ ...page, login }), { signal })
  const account = matches.find((one) => one.login === login)
  if (account === undefined) {
    throw new CliError('not-found', `There is no account ${printable(login)}`, {
      hint: 'List the accounts: muster admin accounts',
    })
  }
  terminal.note(formatDeletion(account))
  if (yes !== true && !(await terminal.confirm(`Permanently delete the account ${login}?`, signal))) {
    throw new CliError('declined', 'Nothing was deleted')
  }
  await inConfirmedSession(deps, confirmation, 'delete an account', (api) =>
    api.administration.deleteAccount(login, { signal }),
  )
  terminal.print(`Deleted account ${login}.`)
  terminal.printJson({ accountId: account.id, login, isDeleted: true })
  return EXIT.done
}

async function listAccounts(deps: CliDeps, login: string | undefined): Promise<ExitCode> {
  const { administration } = await openServer(deps)
  const filter = login === undefined ? {} : { login }
  const accounts = await allItems((page) => administration.accounts({ ...page, ...filter }), { signal: deps.signal })
  const rows = accounts.map((account) => accountRow(deps, account))
  const head = ['LOGIN', 'ROLE', 'SIGN-IN', 'CONTEXTS', 'MACHINES', 'CLUSTERS', 'MB', 'LAST SEEN']
  deps.terminal.print(rows.length === 0 ? 'No matching accounts.' : formatTable(deps.terminal, head, rows))
  for (const { login: last } of accounts.filter(({ operator }) => operator === 'kept')) {
    deps.terminal.warn(
      `${last} keeps the operator role only because there is no other operator; the identity provider no longer grants it to ${last}. Appoint another operator: muster admin appoint LOGIN`,
    )
  }
  deps.terminal.printJson({ accounts })
  return EXIT.done
}

function accountRow(deps: CliDeps, account: AdministeredAccount): string[] {
  return [
    account.login,
    account.suspendedAt !== undefined ? 'suspended' : account.operator === undefined ? 'user' : 'operator',
    account.signsInBy.join(', '),
    String(account.contexts),
    String(account.machines),
    String(account.clusters),
    (account.usedBytes / 1e6).toFixed(1),
    account.lastSeenAt === undefined ? 'signed out' : timeAgo(deps, account.lastSeenAt),
  ]
}

async function listMachines(deps: CliDeps, hasFailed: boolean): Promise<ExitCode> {
  const { administration } = await openServer(deps)
  const machines = await allItems((page) => administration.machines({ ...page, hasFailed }), { signal: deps.signal })
  const rows = machines.map((machine) => [
    machine.id,
    machine.owner,
    machine.isOnline ? machine.state : 'offline',
    machine.lastApply?.errorCode ?? machine.lastApply?.outcome ?? '',
    machine.agentVersion,
    timeAgo(deps, machine.lastSeenAt),
  ])
  const head = ['MACHINE', 'OWNER', 'STATE', 'LAST APPLY', 'AGENT', 'LAST SEEN']
  const none = hasFailed ? 'No failed applies.' : 'No machines.'
  deps.terminal.print(rows.length === 0 ? none : formatTable(deps.terminal, head, rows))
  deps.terminal.printJson({ machines })
  return EXIT.done
}

async function listGroups(deps: CliDeps): Promise<ExitCode> {
  const { administration } = await openServer(deps)
  const groups = await allItems((page) => administration.groups(page), { signal: deps.signal })
  const rows = groups.map((group) => [referenceOf(group), String(group.memberCount), timeAgo(deps, group.createdAt)])
  const head = ['NAME', 'MEMBERS', 'CREATED']
  deps.terminal.print(rows.length === 0 ? 'No groups.' : formatTable(deps.terminal, head, rows))
  deps.terminal.printJson({ groups })
  return EXIT.done
}

async function listProviders(deps: CliDeps): Promise<ExitCode> {
  const { administration } = await openServer(deps)
  const providers = await administration.providers({ signal: deps.signal })
  const rows = providers.map(({ name, issuer, people, problems }) => [
    name,
    issuer,
    String(people),
    problems.length === 0 ? 'ok' : problems.map(({ detail }) => detail).join('; '),
  ])
  const head = ['NAME', 'ISSUER', 'USERS', 'STATE']
  const none = 'No identity providers. All users sign in with a password.'
  deps.terminal.print(rows.length === 0 ? none : formatTable(deps.terminal, head, rows))
  deps.terminal.printJson({ providers })
  return EXIT.done
}

async function changeOperator(
  deps: CliDeps,
  login: string,
  isOperator: boolean,
  confirmation: Confirmation,
): Promise<ExitCode> {
  const call = { signal: deps.signal }
  await inConfirmedSession(deps, confirmation, isOperator ? 'appoint an operator' : 'dismiss an operator', (api) =>
    isOperator ? api.administration.appoint(login, call) : api.administration.dismiss(login, call),
  )
  deps.terminal.print(isOperator ? `${login} is now an operator.` : `${login} is no longer an operator.`)
  deps.terminal.printJson({ login, isOperator })
  return EXIT.done
}

/** `muster admin market` and `muster admin moderate` */
function addMarketAdministration(parent: Command, host: CommandHost): void {
  const list = parent.command('market').description('List reported or hidden market entries')
  list.action(() => host.run(list, listModerated))

  const decide = parent
    .command('moderate')
    .description('Mark a market entry as official or hide it; without flags, clear both')
    .argument('<context>', 'OWNER/NAME')
    .option('--official', 'Mark the entry as official')
    .option('--hidden', 'Hide the entry from the market; existing users keep access')
  decide.action((name: string, { official = false, hidden = false }: { official?: boolean; hidden?: boolean }) =>
    host.run(decide, (deps) => moderate(deps, name, { isOfficial: official, isHidden: hidden })),
  )
}

async function listModerated(deps: CliDeps): Promise<ExitCode> {
  const { administration } = await openServer(deps)
  const entries = await allItems((page) => administration.market(page), { signal: deps.signal })
  const rows = entries.map((entry) => [
    referenceOf(entry),
    entry.isHidden ? 'hidden' : 'shown',
    entry.reports.map(({ login, reason }) => `${login}: ${reason}`).join('; '),
  ])
  const none = 'No reported or hidden entries.'
  deps.terminal.print(rows.length === 0 ? none : formatTable(deps.terminal, ['NAME', 'STATE', 'REPORTS'], rows))
  deps.terminal.printJson({ entries })
  return EXIT.done
}

async function moderate(deps: CliDeps, name: string, decision: Required<Moderation>): Promise<ExitCode> {
  const api = await openServer(deps)
  const { signal } = deps
  const reference = parseContextName(name)
  // Hidden entries appear only in the admin list.
  const entries = await allItems((page) => api.administration.market(page), { signal })
  const known = entries.find((entry) => entry.owner === reference.owner && entry.name === reference.name)
  const { id } = known ?? (await findEntry(deps, api, reference))
  await api.administration.moderate(id, decision, { signal })
  const { isOfficial, isHidden } = decision
  const state = isHidden ? 'hidden' : isOfficial ? 'official' : 'a regular entry'
  deps.terminal.print(`${printable(name)} is now ${state}.`)
  deps.terminal.printJson({ contextId: id, ...decision })
  return EXIT.done
}
