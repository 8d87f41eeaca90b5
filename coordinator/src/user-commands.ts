import { pinnedUrl } from '@muster/protocol/api/pinned-url.ts'
import { Credentials } from '@muster/protocol/wire/accounts/accounts.ts'
import type { Bootstrapped } from '@muster/protocol/wire/coordinator/bootstrap.ts'
import { ConfigError } from '@muster/runtime/config/config-error.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { Argument, type Command } from 'commander'
import { Value } from 'typebox/value'
import { plainCode } from './accounts/devices.ts'
import { createAccount } from './accounts/sign-in.ts'
import { appointOperator, dismissOperator } from './administration/operators.ts'
import { resumeAccount, suspendAccount } from './administration/suspension.ts'
import { type CommandEnvironment, withStore, withStoreOptions } from './command-environment.ts'
import { type CommandOptions, readConfig } from './config.ts'
import { ApiError } from './http/errors/api-error.ts'
import { openTlsIdentity } from './http/tls.ts'
import { createIds } from './ids.ts'
import { DEFAULT_LIMITS } from './limits.ts'
import { type BootstrapRequest, bootstrapOwner } from './operator/bootstrap.ts'
import { randomLetters } from './pairing/locator.ts'
import { createArgon2Hasher } from './password.ts'
import type { StoredAccount } from './store/accounts/accounts.ts'
import type { Repositories } from './store/repositories.ts'
import type { Store } from './store/store.ts'

/** The actor recorded in events caused by this CLI. */
const OPERATOR = 'operator'

/** Adds `bootstrap` and the `user` commands for managing and recovering accounts. */
export function addUserCommands(program: Command, world: CommandEnvironment): void {
  withStoreOptions(program.command('bootstrap'))
    .description('set up a gateway’s owner, and print the pinned URL and a new token as JSON; "muster up" runs this')
    .requiredOption('--gateway <id>', 'ID of the gateway, from which the account’s ID is derived')
    .option('--login <name>', 'name of the account, if it is new', 'owner')
    .option('--token-name <name>', 'name of the token; replaces a token with that name', 'muster')
    .action((options: CommandOptions & BootstrapRequest) => runBootstrap(world, options))
  const user = program.command('user').description('accounts')
  withStoreOptions(user.command('add'))
    .description('create an account; the password is read from standard input, or generated and printed')
    .argument('<login>')
    .action((login: string, options: CommandOptions) => runAdd(world, login, options))
  withStoreOptions(user.command('password'))
    .description('reset an account’s password (as in "add") and end its sessions; API tokens stay valid')
    .argument('<login>')
    .action((login: string, options: CommandOptions) => runPassword(world, login, options))
  withStoreOptions(user.command('role'))
    .description('grant or revoke the operator role, which can see the status of all accounts and machines')
    .argument('<login>')
    .addArgument(new Argument('<role>').choices(['operator', 'user']))
    .action((login: string, role: string, options: CommandOptions) => runRole(world, login, role, options))
  withStoreOptions(user.command('suspend'))
    .description('lock a user out; their data is kept, and their machines keep running')
    .argument('<login>')
    .action((login: string, options: CommandOptions) => runSuspension(world, login, true, options))
  withStoreOptions(user.command('resume'))
    .description('let a suspended user sign in again')
    .argument('<login>')
    .action((login: string, options: CommandOptions) => runSuspension(world, login, false, options))
  withStoreOptions(user.command('approve'))
    .description('approve a user’s sign-in code from "Sign in with another device" or "muster login"')
    .argument('<login>')
    .argument('<code>')
    .action((login: string, code: string, options: CommandOptions) => runApprove(world, login, code, options))
}

/** Opens the store for a command that changes an account, and refuses one that this version cannot use. */
function withExistingStore(
  world: CommandEnvironment,
  options: CommandOptions,
  task: (store: Store) => Promise<void>,
): Promise<void> {
  return withStore(world, { ...options, mustExist: true }, (store) => store.migrations().then(() => task(store)))
}

async function runBootstrap(world: CommandEnvironment, options: CommandOptions & BootstrapRequest): Promise<void> {
  const { tls, publicUrl } = await readConfig(options, world.facts)
  if (tls === undefined || publicUrl === undefined) {
    throw new ConfigError('invalid', 'bootstrap requires "tls-listen"', {
      hint: 'Set it in the file given with --config.',
    })
  }
  await withStore(world, options, async (store) => {
    await store.migrate()
    const { firstPin: pin } = await openTlsIdentity(tls.file)
    const system = { clock: systemClock, random: systemRandom }
    const deps = { ...system, ids: createIds(system), limits: DEFAULT_LIMITS }
    const owner = await bootstrapOwner(deps, store, { ...options, tokenName: options.tokenName.slice(0, 100) })
    world.print(JSON.stringify({ url: pinnedUrl(publicUrl, pin), pin, ...owner } satisfies Bootstrapped))
  })
}

async function runAdd(world: CommandEnvironment, login: string, options: CommandOptions): Promise<void> {
  const { password, isMadeUp } = await choosePassword(world, login)
  await withStore(world, options, async (store) => {
    await store.migrate()
    const deps = { clock: systemClock, random: systemRandom }
    const passwordHasher = createArgon2Hasher(systemRandom)
    const account = await createAccount(
      { store, clock: systemClock, ids: createIds(deps), passwordHasher },
      login,
      password,
    )
    world.print(`account ${account.login} (${account.id})`)
    if (isMadeUp) world.print(`password ${password}`)
  })
}

async function runPassword(world: CommandEnvironment, login: string, options: CommandOptions): Promise<void> {
  const { password, isMadeUp } = await choosePassword(world, login)
  const passwordHash = await createArgon2Hasher(systemRandom).hash(password)
  await withExistingStore(world, options, async (store) => {
    await store.write(async (tx) => {
      const { id } = await findAccount(tx, login)
      await tx.identities.setPassword(id, passwordHash)
      const endedSessions = await tx.sessions.removeOthers(id, '')
      await tx.events.append({
        accountId: id,
        at: systemClock.now(),
        type: 'password-changed',
        subject: id,
        actor: OPERATOR,
        data: { endedSessions },
      })
    })
    world.print(`${login} has a new password and is signed out everywhere`)
    if (isMadeUp) world.print(`password ${password}`)
  })
}

async function runRole(world: CommandEnvironment, login: string, role: string, options: CommandOptions): Promise<void> {
  await withExistingStore(world, options, async (store) => {
    const change = { actor: OPERATOR, at: systemClock.now() }
    await store.write(async (tx) => {
      const { id } = await findAccount(tx, login)
      await (role === 'operator' ? appointOperator(tx, id, change) : dismissOperator(tx, id, change))
    })
    world.print(role === 'operator' ? `${login} is an operator` : `${login} is not an operator`)
  })
}

async function runSuspension(
  world: CommandEnvironment,
  login: string,
  isSuspended: boolean,
  options: CommandOptions,
): Promise<void> {
  await withExistingStore(world, options, async (store) => {
    const change = { actor: OPERATOR, at: systemClock.now() }
    const apply = isSuspended ? suspendAccount : resumeAccount
    await store.write(async (tx) => apply(tx, (await findAccount(tx, login)).id, change))
    world.print(isSuspended ? `${login} is suspended` : `${login} can sign in again`)
  })
}

async function runApprove(
  world: CommandEnvironment,
  login: string,
  code: string,
  options: CommandOptions,
): Promise<void> {
  await withExistingStore(world, options, async (store) => {
    const now = systemClock.now()
    const device = await store.write(async (tx) => {
      const { id } = await findAccount(tx, login)
      const pending = await tx.devices.pendingByUserCode(plainCode(code), now)
      if (pending === undefined) throw new ApiError('device-code-expired')
      await tx.devices.approve(pending.userCode, id, now)
      return pending
    })
    world.print(`${login} is signed in: ${device.clientName}, requested from ${device.requestedFrom}`)
  })
}

/** Returns the password from standard input, or generates one to print. */
async function choosePassword(world: CommandEnvironment, login: string) {
  const given = (await world.readInput()).replace(/\n+$/, '')
  const password = given === '' ? makePassword() : given
  if (!Value.Check(Credentials, { login, password })) {
    throw new ApiError(
      'invalid-request',
      'A name must have 2 to 40 lowercase letters, digits, dots or dashes and start with a letter. A password must have 10 to 200 characters.',
      { hint: 'Choose another name or password.' },
    )
  }
  return { password, isMadeUp: given === '' }
}

/** Four groups of four letters: 69 bits. */
function makePassword(): string {
  return Array.from({ length: 4 }, () => randomLetters(4, systemRandom).toLowerCase()).join('-')
}

async function findAccount(tx: Repositories, login: string): Promise<StoredAccount> {
  const account = await tx.accounts.byLogin(login)
  if (account === undefined) throw new ApiError('not-found', `There is no account ${JSON.stringify(login)}.`)
  return account
}
