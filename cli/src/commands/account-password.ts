import type { PasswordChange } from '@muster/protocol/wire/accounts.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { CliError } from '../cli-error.ts'
import type { CommandHost } from '../command-host.ts'
import { hasPassword, readPassword } from '../confirmed-session.ts'
import { askTwice, readSecretLines } from '../passphrase.ts'
import { openServer } from '../server.ts'
import { enterByPassword, inSession } from '../session.ts'
import { warnIfReadable } from '../sign-in.ts'
import type { CliWorld } from '../world.ts'

interface PasswordOptions {
  readonly passwordStdin?: boolean
}

/** `muster account password` */
export function addAccountPassword(parent: Command, host: CommandHost): void {
  const command = parent
    .command('password')
    .description('change your password; all browsers are signed out, tokens stay')
    .option('--password-stdin', 'read the present password and the new one from standard input, a line each')
  command.action((options: PasswordOptions) => host.run(command, (world) => change(world, options)))
}

async function change(world: CliWorld, { passwordStdin = false }: PasswordOptions): Promise<ExitCode> {
  const api = await openServer(world)
  const { signal, terminal } = world
  const { login } = (await api.accounts.session({ signal })).account
  if (!passwordStdin && !(await hasPassword(world, api))) {
    throw new CliError('usage', 'Your account has no password: you sign in with an identity provider', {
      hint: 'See which with "muster account show".',
    })
  }
  const passwords = await readPasswords(world, api.baseUrl, login, passwordStdin)
  await inSession(
    world,
    api.baseUrl,
    (own) => enterByPassword(world, own, { login, password: passwords.currentPassword }),
    ({ accounts }) => accounts.changePassword(passwords, { signal }),
  )
  terminal.print('Your password is changed, and all browsers are signed out.')
  terminal.note('Tokens stay. If somebody may have one of them, look through them with "muster token list".')
  terminal.printJson({ login, isChanged: true })
  return EXIT.done
}

async function readPasswords(
  world: CliWorld,
  server: string,
  login: string,
  isPiped: boolean,
): Promise<PasswordChange> {
  if (!isPiped) {
    const current = await readPassword(world, server, login, false)
    return { currentPassword: current.reveal(), newPassword: (await askTwice(world, 'password')).reveal() }
  }
  warnIfReadable(world, server)
  const next = await readSecretLines(world, '-')
  return { currentPassword: next('password').reveal(), newPassword: next('new password').reveal() }
}
