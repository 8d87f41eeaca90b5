import { printable } from '@muster/protocol/encoding/printable.ts'
import type { Identity } from '@muster/protocol/wire/providers.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { timeAgo } from '../age.ts'
import { CliError } from '../cli-error.ts'
import type { CommandHost } from '../command-host.ts'
import { addConfirmation, type Confirmation, inConfirmedSession } from '../confirmed-session.ts'
import { openServer } from '../server.ts'
import { isMeant, shortId } from '../short-id.ts'
import { formatFields, formatTable } from '../table.ts'
import type { CliWorld } from '../world.ts'
import { addAccountApprove } from './account-approve.ts'
import { addAccountCreate } from './account-create.ts'
import { addAccountDelete } from './account-delete.ts'
import { addAccountPassword } from './account-password.ts'

/** `muster account …` */
export function addAccountCommands(parent: Command, host: CommandHost): void {
  const show = parent.command('show').description('show your account, and how you can sign in to it')
  show.action(() => host.run(show, showAccount))

  addAccountCreate(parent, host)
  addAccountPassword(parent, host)

  const link = parent
    .command('link')
    .description('show where a browser links an identity provider, to sign in as at work')
  link.action(() => host.run(link, showLinkPage))

  const unlink = addConfirmation(parent.command('unlink'))
    .description('no longer let somebody at an identity provider sign in to your account')
    .argument('<identity>', 'name of the provider, or the id that "muster account show" has')
  unlink.action((wanted: string, options: Confirmation) =>
    host.run(unlink, (world) => unlinkIdentity(world, wanted, options)),
  )

  addAccountApprove(parent, host)
  addAccountDelete(parent, host)
}

async function showAccount(world: CliWorld): Promise<ExitCode> {
  const { accounts, providers } = await openServer(world)
  const { signal, terminal } = world
  const { account, storage, isOperator } = await accounts.session({ signal })
  const { hasPassword, items: identities, groups } = await providers.identities({ signal })
  const inMb = (bytes: number) => (bytes / 1e6).toFixed(1)
  terminal.print(
    formatFields(terminal, [
      ['account', account.login],
      ['created', timeAgo(world, account.createdAt)],
      ['role', isOperator ? 'operator' : undefined],
      ['stored', `${inMb(storage.usedBytes)} of ${inMb(storage.quotaBytes)} MB`],
      ['password', hasPassword ? 'yes' : 'none'],
      ['groups', groups.length === 0 ? undefined : groups.join(', ')],
    ]),
  )
  if (identities.length > 0) {
    const rows = identities.map((one) => [shortId(one.id), titleOf(one), one.name, timeAgo(world, one.linkedAt)])
    terminal.print(`\n${formatTable(terminal, ['ID', 'PROVIDER', 'NAME THERE', 'LINKED'], rows)}`)
  }
  terminal.printJson({ account, isOperator, storage, hasPassword, identities, groups })
  return EXIT.done
}

async function showLinkPage(world: CliWorld): Promise<ExitCode> {
  const api = await openServer(world)
  const { providers = [] } = await api.meta({ signal: world.signal })
  if (providers.length === 0) {
    throw new CliError(
      'not-found',
      'This coordinator knows no identity providers: everybody signs in with a password',
      {
        hint: 'Its operator can add some, see the guide on single sign-on.',
      },
    )
  }
  const page = `${api.baseUrl}/settings`
  const titles = providers.map(({ title }) => printable(title)).join(' or ')
  world.terminal.note(`Open this page in a browser, and choose to link ${titles}:`)
  world.terminal.print(page)
  world.terminal.printJson({ page, providers })
  return EXIT.done
}

async function unlinkIdentity(world: CliWorld, wanted: string, options: Confirmation): Promise<ExitCode> {
  const api = await openServer(world)
  const { signal, terminal } = world
  const { items } = await api.providers.identities({ signal })
  const identity = findIdentity(items, wanted)
  await inConfirmedSession(world, options, 'unlink an identity provider', ({ providers }) =>
    providers.removeIdentity(identity.id, { signal }),
  )
  terminal.print(`Nobody can sign in to your account with ${printable(titleOf(identity))} any more.`)
  terminal.printJson({ identityId: identity.id })
  return EXIT.done
}

/** @throws {CliError} not-found, usage */
function findIdentity(identities: readonly Identity[], wanted: string): Identity {
  const found = identities.filter(({ id, provider }) => isMeant(id, wanted) || provider?.name === wanted)
  const [first, second] = found
  if (first === undefined) {
    throw new CliError('not-found', `No identity provider "${wanted}" is linked to your account`, {
      hint: 'See them with "muster account show".',
    })
  }
  if (second === undefined) return first
  const ids = found.map(({ id }) => shortId(id)).join(', ')
  throw new CliError('usage', `Several identities at "${wanted}" are linked to your account`, {
    hint: `Name one by its id: ${ids}`,
  })
}

function titleOf({ provider, issuer }: Identity): string {
  return provider?.title ?? issuer
}
