import { Credentials } from '@muster/protocol/wire/accounts.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { Argument, type Command } from 'commander'
import { Value } from 'typebox/value'
import { plainCode } from './accounts/devices.ts'
import { createAccount } from './accounts/sign-in.ts'
import { appointOperator, dismissOperator } from './administration/operators.ts'
import { type CommandWorld, withStore, withStoreOptions } from './command-world.ts'
import type { CommandOptions } from './config.ts'
import { ApiError } from './http/api-error.ts'
import { createIds } from './ids.ts'
import { drawLetters } from './pairing/locator.ts'
import { createArgon2Hasher } from './password.ts'
import type { StoredAccount } from './store/accounts.ts'
import type { Repositories } from './store/repositories.ts'

/** Who acts where the coordinator runs, in the log of events. */
const OPERATOR = 'operator'

/** Adds `user`: accounts, and the way back into one. */
export function addUserCommands(program: Command, world: CommandWorld): void {
  const user = program.command('user').description('accounts')
  withStoreOptions(user.command('add'))
    .description('make an account; the password is read from standard input, or made up and printed')
    .argument('<login>')
    .action((login: string, options: CommandOptions) => runAdd(world, login, options))
  withStoreOptions(user.command('password'))
    .description('give an account another password, as in "add", and end its sessions; tokens stay')
    .argument('<login>')
    .action((login: string, options: CommandOptions) => runPassword(world, login, options))
  withStoreOptions(user.command('role'))
    .description('make an account an operator, who sees how all accounts and machines do, or a plain user again')
    .argument('<login>')
    .addArgument(new Argument('<role>').choices(['operator', 'user']))
    .action((login: string, role: string, options: CommandOptions) => runRole(world, login, role, options))
  withStoreOptions(user.command('approve'))
    .description('sign somebody in by the code that "Sign in with another device" or "muster login" shows her')
    .argument('<login>')
    .argument('<code>')
    .action((login: string, code: string, options: CommandOptions) => runApprove(world, login, code, options))
}

async function runAdd(world: CommandWorld, login: string, options: CommandOptions): Promise<void> {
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

async function runPassword(world: CommandWorld, login: string, options: CommandOptions): Promise<void> {
  const { password, isMadeUp } = await choosePassword(world, login)
  const passwordHash = await createArgon2Hasher(systemRandom).hash(password)
  await withStore(world, { ...options, mustExist: true }, async (store) => {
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

async function runRole(world: CommandWorld, login: string, role: string, options: CommandOptions): Promise<void> {
  await withStore(world, { ...options, mustExist: true }, async (store) => {
    const change = { actor: OPERATOR, at: systemClock.now() }
    await store.write(async (tx) => {
      const { id } = await findAccount(tx, login)
      await (role === 'operator' ? appointOperator(tx, id, change) : dismissOperator(tx, id, change))
    })
    world.print(role === 'operator' ? `${login} is an operator` : `${login} is no operator`)
  })
}

async function runApprove(world: CommandWorld, login: string, code: string, options: CommandOptions): Promise<void> {
  await withStore(world, { ...options, mustExist: true }, async (store) => {
    const now = systemClock.now()
    const device = await store.write(async (tx) => {
      const { id } = await findAccount(tx, login)
      const pending = await tx.devices.pendingByUserCode(plainCode(code), now)
      if (pending === undefined) throw new ApiError('device-code-expired')
      await tx.devices.approve(pending.userCode, id, now)
      return pending
    })
    world.print(`${login} is signed in: ${device.clientName}, asked from ${device.requestedFrom}`)
  })
}

/** The password that was given, else one that is to be printed. */
async function choosePassword(world: CommandWorld, login: string) {
  const given = (await world.readInput()).replace(/\r?\n$/, '')
  const password = given === '' ? makePassword() : given
  if (!Value.Check(Credentials, { login, password })) {
    throw new ApiError(
      'invalid-request',
      'A name has 2 to 40 lower-case letters, digits, dots or dashes and begins with a letter; a password has 10 to 200 characters.',
      { hint: 'Choose another name or password.' },
    )
  }
  return { password, isMadeUp: given === '' }
}

/** Four groups of four letters: 69 bits. */
function makePassword(): string {
  return Array.from({ length: 4 }, () => drawLetters(4, systemRandom).toLowerCase()).join('-')
}

async function findAccount(tx: Repositories, login: string): Promise<StoredAccount> {
  const account = await tx.accounts.byLogin(login)
  if (account === undefined) throw new ApiError('not-found', `There is no account ${JSON.stringify(login)}.`)
  return account
}
