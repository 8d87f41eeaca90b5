import { Secret } from '@muster/protocol/secret.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { CliDeps } from '../deps.ts'
import { asStep } from '../steps.ts'
import { runDeviceFlow } from './device-flow.ts'
import { APPROVE_CLIENT_HINT, keysToLink, openStoredClient } from './owner-client.ts'
import { coordinatorError, probeCoordinator } from './probe-coordinator.ts'
import { readSecretLine } from './read-secret.ts'
import { connect, findServer } from './server.ts'
import { inSession } from './session.ts'
import { issueOwnToken, storeToken, warnIfUnencrypted } from './sign-in.ts'

/** The options of `muster login`. */
export interface LoginOptions {
  readonly tokenStdin?: boolean
  readonly passwordStdin?: boolean
  readonly login?: string
}

/** Signs in through a browser, unless this CLI has a token that the coordinator accepts. */
export async function ensureSignedIn(deps: CliDeps): Promise<void> {
  const coordinator = await probeCoordinator(deps)
  if (coordinator.state === 'ready') return
  if (coordinator.state === 'failed' && !coordinator.isSignedOut) throw coordinatorError(coordinator)
  await login(asStep(deps), {})
}

/** `muster login`. @throws {CliError} usage; {ApiError} */
export async function login(deps: CliDeps, options: LoginOptions): Promise<ExitCode> {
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
