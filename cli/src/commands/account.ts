import { admitClient } from '@muster/clusters/deploy/sync-clusters.ts'
import { findCoordinatorGateway } from '@muster/gateway/access/gateway-session.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatTime } from '@muster/protocol/format/time.ts'
import { decodeLink } from '@muster/protocol/orders/link.ts'
import type { DeviceKind, PasswordChange } from '@muster/protocol/wire/accounts/accounts.ts'
import type { Identity } from '@muster/protocol/wire/accounts/providers.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import {
  addConfirmation,
  type Confirmation,
  hasPassword,
  inConfirmedSession,
  readPassword,
} from '../auth/confirmed-session.ts'
import { loadCredentials, removeSignIn } from '../auth/credentials.ts'
import { openOwnerClient } from '../auth/owner-client.ts'
import { promptTwice, readSecretLine, readSecretLines } from '../auth/read-secret.ts'
import { reportSync, signingOptions } from '../auth/report-sync.ts'
import { findServer, openServer } from '../auth/server.ts'
import { inSession, signInWithPassword } from '../auth/session.ts'
import { issueOwnToken, storeToken, warnIfUnencrypted } from '../auth/sign-in.ts'
import { CliError } from '../cli-error.ts'
import type { CommandHost } from '../command-host.ts'
import type { CliDeps } from '../deps.ts'
import { timeAgo } from '../terminal/format-age.ts'
import { matchesId, shortId } from '../terminal/short-id.ts'
import { formatFields, formatTable } from '../terminal/table.ts'

/** `muster account …` */
export function addAccountCommands(parent: Command, host: CommandHost): void {
  const show = parent.command('show').description('Show your account and its sign-in methods')
  show.action(() => host.run(show, showAccount))

  addAccountCreate(parent, host)
  addAccountPassword(parent, host)

  const link = parent.command('link').description('Print the URL for linking an identity provider (single sign-on)')
  link.action(() => host.run(link, showLinkPage))

  const unlink = addConfirmation(parent.command('unlink'))
    .description('Unlink an identity provider from your account')
    .argument('<identity>', 'Provider name, or an ID from "muster account show"')
  unlink.action((reference: string, options: Confirmation) =>
    host.run(unlink, (deps) => unlinkIdentity(deps, reference, options)),
  )

  addAccountApprove(parent, host)
  addAccountDelete(parent, host)
}

async function showAccount(deps: CliDeps): Promise<ExitCode> {
  const { accounts, providers } = await openServer(deps)
  const { signal, terminal } = deps
  const { account, storage, isOperator } = await accounts.session({ signal })
  const { hasPassword, items: identities, groups } = await providers.identities({ signal })
  const inMb = (bytes: number) => (bytes / 1e6).toFixed(1)
  terminal.print(
    formatFields(terminal, [
      ['account', account.login],
      ['created', timeAgo(deps, account.createdAt)],
      ['role', isOperator ? 'operator' : undefined],
      ['stored', `${inMb(storage.usedBytes)} of ${inMb(storage.quotaBytes)} MB`],
      ['password', hasPassword ? 'yes' : 'none'],
      ['groups', groups.length === 0 ? undefined : groups.join(', ')],
    ]),
  )
  if (identities.length > 0) {
    const rows = identities.map((one) => [shortId(one.id), titleOf(one), one.name, timeAgo(deps, one.linkedAt)])
    terminal.print(`\n${formatTable(terminal, ['ID', 'PROVIDER', 'USERNAME', 'LINKED'], rows)}`)
  }
  terminal.printJson({ account, isOperator, storage, hasPassword, identities, groups })
  return EXIT.done
}

async function showLinkPage(deps: CliDeps): Promise<ExitCode> {
  const api = await openServer(deps)
  const { providers = [] } = await api.meta({ signal: deps.signal })
  if (providers.length === 0) {
    throw new CliError('not-found', 'This coordinator has no identity providers; all users sign in with a password', {
      hint: 'An operator can add one. See the single sign-on guide.',
    })
  }
  const page = `${api.baseUrl}/settings`
  const titles = providers.map(({ title }) => printable(title)).join(' or ')
  deps.terminal.note(`Open this page in a browser to link ${titles}:`)
  deps.terminal.print(page)
  deps.terminal.printJson({ page, providers })
  return EXIT.done
}

async function unlinkIdentity(deps: CliDeps, reference: string, options: Confirmation): Promise<ExitCode> {
  const api = await openServer(deps)
  const { signal, terminal } = deps
  const { items } = await api.providers.identities({ signal })
  const identity = findIdentity(items, reference)
  await inConfirmedSession(deps, options, 'unlink an identity provider', ({ providers }) =>
    providers.removeIdentity(identity.id, { signal }),
  )
  terminal.print(`Unlinked ${printable(titleOf(identity))}. It can no longer be used to sign in to your account.`)
  terminal.printJson({ identityId: identity.id })
  return EXIT.done
}

/** @throws {CliError} not-found, usage */
function findIdentity(identities: readonly Identity[], reference: string): Identity {
  const found = identities.filter(({ id, provider }) => matchesId(id, reference) || provider?.name === reference)
  const [first, second] = found
  if (first === undefined) {
    throw new CliError('not-found', `No identity provider "${reference}" is linked to your account`, {
      hint: 'Run "muster account show" to see linked providers.',
    })
  }
  if (second === undefined) return first
  const ids = found.map(({ id }) => shortId(id)).join(', ')
  throw new CliError('usage', `Multiple identities from "${reference}" are linked to your account`, {
    hint: `Specify one by ID: ${ids}`,
  })
}

function titleOf({ provider, issuer }: Identity): string {
  return provider?.title ?? issuer
}

interface ApproveOptions {
  readonly passwordStdin?: boolean
  readonly yes?: boolean
}

/** `muster account approve` */
function addAccountApprove(parent: Command, host: CommandHost): void {
  const command = parent
    .command('approve')
    .description('Approve a sign-in from another browser or CLI')
    .argument('<code>', 'Eight-letter code shown on the other device, or its link, which also links the device')
    .option('--password-stdin', 'Read your password from standard input')
    .option('-y, --yes', 'Skip the confirmation prompt')
  command.action((code: string, options: ApproveOptions) => host.run(command, (deps) => approve(deps, code, options)))
}

const KINDS: Readonly<Record<DeviceKind, string>> = { program: 'program', browser: 'browser', command: 'command' }

async function approve(deps: CliDeps, text: string, { passwordStdin, yes }: ApproveOptions): Promise<ExitCode> {
  const url = URL.parse(text)
  const code = url?.searchParams.get('code') ?? text
  const newcomer = url?.hash ? decodeLink(url.hash.slice(url.hash.indexOf('=') + 1)) : undefined
  const { terminal, signal } = deps
  const tokenApi = await openServer(deps)
  const gateway = await findCoordinatorGateway(deps, tokenApi.baseUrl)
  if (passwordStdin !== true && gateway === undefined && !(await hasPassword(deps, tokenApi))) {
    const page = `${tokenApi.baseUrl}/device?code=${encodeURIComponent(code)}${url?.hash ?? ''}`
    terminal.note('Your account has no password. Approve the code in a browser where you are signed in:')
    terminal.print(page)
    terminal.printJson({ page, isApproved: false })
    return EXIT.done
  }
  const client = newcomer && (await openOwnerClient(deps, tokenApi))
  client?.requireAdmitted()
  const device = await inConfirmedSession(deps, { passwordStdin: passwordStdin === true }, 'approve', async (api) => {
    const pending = await api.accounts.pendingDevice(code, { signal })
    const facts = [
      [KINDS[pending.kind], pending.clientName],
      ['requested from', pending.requestedFrom],
      ['expires', formatTime(pending.expiresAt)],
    ] as const
    terminal.note(formatFields(terminal, facts))
    terminal.note('Only approve if you just started this sign-in yourself and the codes match.')
    if (newcomer !== undefined) terminal.note('It will also be able to change all your machines and clusters.')
    if (yes !== true && !(await terminal.confirm('Grant it access to your account?', signal))) {
      throw new CliError('declined', 'Nothing was approved')
    }
    if (client && newcomer) reportSync(deps, await admitClient(client, newcomer, signingOptions(deps)))
    await api.accounts.approveDevice(code, { signal })
    return pending
  })
  terminal.print('Approved. The device will be signed in within a few seconds.')
  terminal.printJson({ isApproved: true, kind: device.kind, clientName: device.clientName })
  return EXIT.done
}

interface CreateOptions {
  readonly passwordStdin?: boolean
}

/** `muster account create` */
function addAccountCreate(parent: Command, host: CommandHost): void {
  const command = parent
    .command('create')
    .description('Create an account and sign in')
    .argument('<login>', 'Username (lowercase letters, digits, dots, dashes and underscores)')
    .option('--password-stdin', 'Read the password from standard input')
  command.action((login: string, options: CreateOptions) => host.run(command, (deps) => create(deps, login, options)))
}

async function create(deps: CliDeps, login: string, { passwordStdin }: CreateOptions): Promise<ExitCode> {
  const server = await findServer(deps)
  warnIfUnencrypted(deps, server)
  const password = await newPassword(deps, passwordStdin === true)
  const token = await inSession(
    deps,
    server,
    (api) => api.accounts.signUp({ login, password }, { signal: deps.signal }),
    (api) => issueOwnToken(deps, api),
  )
  await storeToken(deps, server, token)
  return EXIT.done
}

async function newPassword(deps: CliDeps, isPiped: boolean): Promise<string> {
  if (isPiped) return (await readSecretLine(deps, '-', 'password')).reveal()
  if (deps.terminal.isInteractive) return (await promptTwice(deps, 'password')).reveal()
  throw new CliError('not-interactive', 'The new account requires a password', {
    hint: 'Pass it with --password-stdin.',
  })
}

interface DeleteOptions extends Confirmation {
  readonly yes?: boolean
}

/** `muster account delete` */
function addAccountDelete(parent: Command, host: CommandHost): void {
  const command = addConfirmation(parent.command('delete'))
    .description('Delete your account, including its contexts, tokens and machine list')
    .option('-y, --yes', 'Skip the confirmation prompt (you still need to re-authenticate)')
  command.action((options: DeleteOptions) => host.run(command, (deps) => remove(deps, options)))
}

async function remove(deps: CliDeps, { yes, ...confirmation }: DeleteOptions): Promise<ExitCode> {
  const api = await openServer(deps)
  const { terminal, signal } = deps
  const { id, login } = (await api.accounts.session({ signal })).account
  terminal.note(
    'This deletes all your contexts and their versions, your tokens and your machine list. It cannot be undone.',
  )
  terminal.note('Your machines keep their configuration but can no longer report their status.')
  if (yes !== true && !(await terminal.confirm(`Permanently delete the account ${printable(login)}?`, signal))) {
    throw new CliError('declined', 'Nothing was deleted')
  }
  await inConfirmedSession(deps, confirmation, 'delete the account', (own) =>
    own.accounts.deleteAccount({}, { signal }),
  )
  const { configFolder } = deps.environment
  const { signIns } = await loadCredentials(configFolder)
  if (signIns[api.baseUrl]?.login === login) await removeSignIn(configFolder, api.baseUrl)
  terminal.print(`Deleted account ${printable(login)}.`)
  terminal.printJson({ accountId: id, login, isDeleted: true })
  return EXIT.done
}

interface PasswordOptions {
  readonly passwordStdin?: boolean
}

/** `muster account password` */
function addAccountPassword(parent: Command, host: CommandHost): void {
  const command = parent
    .command('password')
    .description('Change your password and sign out all browsers (tokens remain valid)')
    .option('--password-stdin', 'Read the current and the new password from standard input, one per line')
  command.action((options: PasswordOptions) => host.run(command, (deps) => change(deps, options)))
}

async function change(deps: CliDeps, { passwordStdin = false }: PasswordOptions): Promise<ExitCode> {
  const api = await openServer(deps)
  const { signal, terminal } = deps
  const { login } = (await api.accounts.session({ signal })).account
  if (!passwordStdin && !(await hasPassword(deps, api))) {
    throw new CliError('usage', 'Your account has no password because you sign in with an identity provider', {
      hint: 'Run "muster account show" to see which one.',
    })
  }
  const passwords = await readPasswords(deps, api.baseUrl, login, passwordStdin)
  await inSession(
    deps,
    api.baseUrl,
    (own) => signInWithPassword(deps, own, { login, password: passwords.currentPassword }),
    ({ accounts }) => accounts.changePassword(passwords, { signal }),
  )
  terminal.print('Password changed. All browsers are signed out.')
  terminal.note('API tokens remain valid. If one may be compromised, review them with "muster token list".')
  terminal.printJson({ login, isChanged: true })
  return EXIT.done
}

async function readPasswords(deps: CliDeps, server: string, login: string, isPiped: boolean): Promise<PasswordChange> {
  if (!isPiped) {
    const current = await readPassword(deps, server, login, false)
    return { currentPassword: current.reveal(), newPassword: (await promptTwice(deps, 'password')).reveal() }
  }
  warnIfUnencrypted(deps, server)
  const next = await readSecretLines(deps, '-')
  return { currentPassword: next('password').reveal(), newPassword: next('new password').reveal() }
}
