import { Secret } from '@muster/protocol/secret.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { runDeviceFlow } from '../auth/device-flow.ts'
import { APPROVE_CLIENT_HINT, keysToLink, openStoredClient } from '../auth/owner-client.ts'
import { coordinatorError, probeCoordinator } from '../auth/probe-coordinator.ts'
import { readSecretLine } from '../auth/read-secret.ts'
import { connect, findServer } from '../auth/server.ts'
import { inSession } from '../auth/session.ts'
import { issueOwnToken, storeToken, warnIfUnencrypted } from '../auth/sign-in.ts'
import { CliError } from '../cli-error.ts'
import type { CommandHost } from '../command-host.ts'
import type { CliDeps } from '../deps.ts'
import { asStep } from '../steps.ts'

interface LoginOptions {
  readonly tokenStdin?: boolean
  readonly passwordStdin?: boolean
  readonly login?: string
}

const EXAMPLES = `
Examples:
  muster login --server https://muster.example.org   # Approve a one-time code in the browser
  muster login --token-stdin < token.txt             # Use a token from "muster token create" or Settings
  muster login --login alice --password-stdin < pw   # For scripts; stores a token, not the password

The token is stored in a file readable only by you.`

/** `muster login` */
export function addLogin(parent: Command, host: CommandHost): void {
  const command = parent
    .command('login')
    .option('--token-stdin', 'Read an API token from standard input')
    .option('--password-stdin', 'Read the password from standard input; requires --login')
    .option('--login <name>', 'Username for --password-stdin')
    .addHelpText('after', EXAMPLES)
  command.action((options: LoginOptions) => host.run(command, (deps) => login(deps, options)))
}

/** Signs in through a browser, unless this CLI has a token that the coordinator accepts. */
export async function ensureSignedIn(deps: CliDeps): Promise<void> {
  const coordinator = await probeCoordinator(deps)
  if (coordinator.state === 'ready') return
  if (coordinator.state === 'failed' && !coordinator.isSignedOut) throw coordinatorError(coordinator)
  await login(asStep(deps), {})
}

async function login(deps: CliDeps, options: LoginOptions): Promise<ExitCode> {
  const server = await findServer(deps)
  warnIfUnencrypted(deps, server)
  const isInBrowser = options.tokenStdin !== true && options.passwordStdin !== true
  const newcomer = isInBrowser ? await keysToLink(deps, server) : undefined
  const token = await obtainToken(deps, server, options, newcomer?.link)
  await storeToken(deps, server, token)
  if (newcomer === undefined) return EXIT.done
  const client = await openStoredClient(deps, connect(deps, server, token), newcomer.keys)
  deps.terminal.note(
    (await client.synchronize(deps.signal))
      ? 'This CLI is linked, so it can change your machines and clusters.'
      : `This CLI cannot change your machines and clusters yet. ${APPROVE_CLIENT_HINT}`,
  )
  return EXIT.done
}

async function obtainToken(
  deps: CliDeps,
  server: string,
  options: LoginOptions,
  keys: string | undefined,
): Promise<Secret> {
  if (options.tokenStdin === true && options.passwordStdin === true) {
    throw new CliError('usage', '--token-stdin and --password-stdin are mutually exclusive')
  }
  if (options.tokenStdin === true) return await readSecretLine(deps, '-', 'token')
  if (options.passwordStdin === true) return await tokenByPassword(deps, server, options.login)
  if (options.login !== undefined) throw new CliError('usage', '--login requires --password-stdin')
  const api = connect(deps, server)
  const fetch = (code: string) => api.accounts.deviceToken({ deviceCode: code }, { signal: deps.signal })
  return new Secret((await runDeviceFlow(deps, api, { kind: 'program', keys }, fetch)).token)
}

async function tokenByPassword(deps: CliDeps, server: string, name: string | undefined): Promise<Secret> {
  if (name === undefined) throw new CliError('usage', '--password-stdin requires --login NAME')
  const password = (await readSecretLine(deps, '-', 'password')).reveal()
  return await inSession(
    deps,
    server,
    (api) => api.accounts.signIn({ login: name, password }, { signal: deps.signal }),
    (api) => issueOwnToken(deps, api),
  )
}
