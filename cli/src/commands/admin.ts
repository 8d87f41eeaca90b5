import { allItems } from '@muster/protocol/api/paging.ts'
import type { AdministeredAccount } from '@muster/protocol/wire/administration.ts'
import { referenceOf } from '@muster/protocol/wire/sharing.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { timeAgo } from '../age.ts'
import type { CommandHost } from '../command-host.ts'
import { addConfirmation, type Confirmation, inConfirmedSession } from '../confirmed-session.ts'
import { openServer } from '../server.ts'
import { formatTable } from '../table.ts'
import type { CliWorld } from '../world.ts'
import { addMarketAdministration } from './admin-market.ts'

/** `muster admin …`, for operators of the coordinator */
export function addAdminCommands(parent: Command, host: CommandHost): void {
  const accounts = parent
    .command('accounts')
    .description('list all accounts, the newest first')
    .option('--login <part>', 'only those with this in their sign-in name')
  accounts.action(({ login }: { login?: string }) => host.run(accounts, (world) => listAccounts(world, login)))

  const machines = parent
    .command('machines')
    .description('list how all paired machines do, the newest first')
    .option('--failed', 'only those whose last apply has failed')
  machines.action(({ failed = false }: { failed?: boolean }) =>
    host.run(machines, (world) => listMachines(world, failed)),
  )

  const groups = parent.command('groups').description('list all groups, the newest first')
  groups.action(() => host.run(groups, listGroups))

  const providers = parent.command('providers').description('list the identity providers, and what is wrong with them')
  providers.action(() => host.run(providers, listProviders))

  addMarketAdministration(parent, host)

  const appoint = addConfirmation(parent.command('appoint'))
    .description('make somebody an operator')
    .argument('<login>', 'sign-in name')
  appoint.action((login: string, options: Confirmation) =>
    host.run(appoint, (world) => changeOperator(world, login, true, options)),
  )

  const dismiss = addConfirmation(parent.command('dismiss'))
    .description('make an operator a plain user again')
    .argument('<login>', 'sign-in name')
  dismiss.action((login: string, options: Confirmation) =>
    host.run(dismiss, (world) => changeOperator(world, login, false, options)),
  )
}

async function listAccounts(world: CliWorld, login: string | undefined): Promise<ExitCode> {
  const { administration } = await openServer(world)
  const filter = login === undefined ? {} : { login }
  const accounts = await allItems((page) => administration.accounts({ ...page, ...filter }), { signal: world.signal })
  const rows = accounts.map((account) => accountRow(world, account))
  const head = ['LOGIN', 'ROLE', 'SIGNS IN BY', 'CONTEXTS', 'MACHINES', 'CLUSTERS', 'MB', 'LAST SEEN']
  world.terminal.print(rows.length === 0 ? 'No such account.' : formatTable(world.terminal, head, rows))
  for (const { login: last } of accounts.filter(({ operator }) => operator === 'kept')) {
    world.terminal.warn(
      `${last} is the last operator, though the identity provider no longer names ${last} one. Make somebody else an operator: muster admin appoint LOGIN`,
    )
  }
  world.terminal.printJson({ accounts })
  return EXIT.done
}

function accountRow(world: CliWorld, account: AdministeredAccount): string[] {
  return [
    account.login,
    account.operator === undefined ? 'user' : 'operator',
    account.signsInBy.join(', '),
    String(account.contexts),
    String(account.machines),
    String(account.clusters),
    (account.usedBytes / 1e6).toFixed(1),
    account.lastSeenAt === undefined ? 'signed out' : timeAgo(world, account.lastSeenAt),
  ]
}

async function listMachines(world: CliWorld, hasFailed: boolean): Promise<ExitCode> {
  const { administration } = await openServer(world)
  const machines = await allItems((page) => administration.machines({ ...page, hasFailed }), { signal: world.signal })
  const rows = machines.map((machine) => [
    machine.id,
    machine.owner,
    machine.isOnline ? machine.state : 'silent',
    machine.lastApply?.errorCode ?? machine.lastApply?.outcome ?? '',
    machine.agentVersion,
    timeAgo(world, machine.lastSeenAt),
  ])
  const head = ['MACHINE', 'OWNER', 'STATE', 'LAST APPLY', 'AGENT', 'LAST SEEN']
  const none = hasFailed ? 'No apply has failed.' : 'No machines.'
  world.terminal.print(rows.length === 0 ? none : formatTable(world.terminal, head, rows))
  world.terminal.printJson({ machines })
  return EXIT.done
}

async function listGroups(world: CliWorld): Promise<ExitCode> {
  const { administration } = await openServer(world)
  const groups = await allItems((page) => administration.groups(page), { signal: world.signal })
  const rows = groups.map((group) => [referenceOf(group), String(group.memberCount), timeAgo(world, group.createdAt)])
  const head = ['NAME', 'MEMBERS', 'CREATED']
  world.terminal.print(rows.length === 0 ? 'No groups.' : formatTable(world.terminal, head, rows))
  world.terminal.printJson({ groups })
  return EXIT.done
}

async function listProviders(world: CliWorld): Promise<ExitCode> {
  const { administration } = await openServer(world)
  const providers = await administration.providers({ signal: world.signal })
  const rows = providers.map(({ name, issuer, people, problems }) => [
    name,
    issuer,
    String(people),
    problems.length === 0 ? 'works' : problems.map(({ detail }) => detail).join('; '),
  ])
  const head = ['NAME', 'ISSUER', 'PEOPLE', 'STATE']
  const none = 'No identity providers: everybody signs in with a password.'
  world.terminal.print(rows.length === 0 ? none : formatTable(world.terminal, head, rows))
  world.terminal.printJson({ providers })
  return EXIT.done
}

async function changeOperator(
  world: CliWorld,
  login: string,
  isOperator: boolean,
  confirmation: Confirmation,
): Promise<ExitCode> {
  const call = { signal: world.signal }
  await inConfirmedSession(world, confirmation, isOperator ? 'appoint an operator' : 'dismiss an operator', (api) =>
    isOperator ? api.administration.appoint(login, call) : api.administration.dismiss(login, call),
  )
  world.terminal.print(isOperator ? `${login} is an operator.` : `${login} is no operator.`)
  world.terminal.printJson({ login, isOperator })
  return EXIT.done
}
