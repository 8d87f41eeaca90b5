import { Secret } from '@muster/protocol/secret.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { byApproval } from '../approval.ts'
import { CliError } from '../cli-error.ts'
import type { CommandHost } from '../command-host.ts'
import { readSecretLine } from '../passphrase.ts'
import { connect, findServer } from '../server.ts'
import { inSession } from '../session.ts'
import { issueOwnToken, keepSignIn, warnIfReadable } from '../sign-in.ts'
import type { CliWorld } from '../world.ts'

interface LoginOptions {
  readonly tokenStdin?: boolean
  readonly passwordStdin?: boolean
  readonly login?: string
}

const EXAMPLES = `
Examples:
  muster login --server https://muster.example.org     shows a code to approve in the browser
  muster login --token-stdin < token.txt               with a token of "muster token create" or the settings page
  muster login --login alice --password-stdin < pw     for scripts; keeps a token, not the password`

/** `muster login` */
export function addLogin(parent: Command, host: CommandHost): void {
  const command = parent
    .command('login')
    .description('sign in to a coordinator; the token is kept in a file that only you can read')
    .option('--token-stdin', 'read an API token from standard input')
    .option('--password-stdin', 'read the password from standard input; needs --login')
    .option('--login <name>', 'sign-in name for --password-stdin')
    .addHelpText('after', EXAMPLES)
  command.action((options: LoginOptions) => host.run(command, (world) => login(world, options)))
}

async function login(world: CliWorld, options: LoginOptions): Promise<ExitCode> {
  const server = await findServer(world)
  warnIfReadable(world, server)
  await keepSignIn(world, server, await obtainToken(world, server, options))
  return EXIT.done
}

async function obtainToken(world: CliWorld, server: string, options: LoginOptions): Promise<Secret> {
  if (options.tokenStdin === true && options.passwordStdin === true) {
    throw new CliError('usage', '--token-stdin and --password-stdin exclude each other')
  }
  if (options.tokenStdin === true) return await readSecretLine(world, '-', 'token')
  if (options.passwordStdin === true) return await tokenByPassword(world, server, options.login)
  if (options.login !== undefined) throw new CliError('usage', '--login needs --password-stdin')
  const api = connect(world, server)
  const fetch = (code: string) => api.accounts.deviceToken(code, { signal: world.signal })
  return new Secret((await byApproval(world, api, { kind: 'program' }, fetch)).token)
}

async function tokenByPassword(world: CliWorld, server: string, name: string | undefined): Promise<Secret> {
  if (name === undefined) throw new CliError('usage', '--password-stdin needs --login NAME')
  const password = (await readSecretLine(world, '-', 'password')).reveal()
  return await inSession(
    world,
    server,
    (api) => api.accounts.signIn({ login: name, password }, { signal: world.signal }),
    (api) => issueOwnToken(world, api),
  )
}
