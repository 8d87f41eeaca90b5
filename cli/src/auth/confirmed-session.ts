import { approveOnGateway, findCoordinatorGateway } from '@muster/gateway/gateway-session.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import type { Secret } from '@muster/protocol/secret.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { Command } from 'commander'
import type { CliDeps } from '../deps.ts'
import { programFinder } from '../platform/linux-programs.ts'
import { runDeviceFlow } from './device-flow.ts'
import { readSecretLine } from './read-secret.ts'
import { openServer } from './server.ts'
import { inSession, signInWithPassword } from './session.ts'
import { warnIfUnencrypted } from './sign-in.ts'

/** Flags that select how the user re-authenticates. */
export interface Confirmation {
  readonly passwordStdin?: boolean
  readonly browser?: boolean
}

/** Adds `--password-stdin` and `--browser` to a command. */
export function addConfirmation(command: Command): Command {
  return command
    .option('--password-stdin', 'Read your password from standard input')
    .option('--browser', 'Re-authenticate in the browser (always used for accounts without a password)')
}

/**
 * Runs `work` in a session for which the user has just re-authenticated, by password, in the browser, or over ssh to
 * the coordinator's gateway. Sensitive account changes require this so that a stolen token cannot take over the account.
 *
 * @param purpose - shown in the browser, as in "to revoke a token"
 * @throws {CliError} not-signed-in - wrong password; declined - the browser is signed in to another account
 */
export async function inConfirmedSession<T>(
  deps: CliDeps,
  { passwordStdin = false, browser = false }: Confirmation,
  purpose: string,
  work: (api: ApiClient) => Promise<T>,
): Promise<T> {
  if (passwordStdin && browser) throw new CliError('usage', '--password-stdin and --browser are mutually exclusive')
  const tokenApi = await openServer(deps)
  const { account } = await tokenApi.accounts.session({ signal: deps.signal })
  const isByPassword = passwordStdin || (!browser && (await hasPassword(deps, tokenApi)))
  const password = isByPassword ? await readPassword(deps, tokenApi.baseUrl, account.login, passwordStdin) : undefined
  const { signal } = deps
  const enter = async (api: ApiClient) => {
    if (password !== undefined)
      return await signInWithPassword(deps, api, { login: account.login, password: password.reveal() })
    const redeem = (code: string) => api.accounts.deviceSession({ deviceCode: code }, { signal })
    const gateway = browser ? undefined : await findCoordinatorGateway(deps, api.baseUrl)
    if (gateway === undefined) return await runDeviceFlow(deps, api, { kind: 'command', purpose }, redeem)
    const computer = { ...deps, findProgram: programFinder(deps) }
    return await redeem((await approveOnGateway(computer, gateway, api, account.login)).reveal())
  }
  return await inSession(deps, tokenApi.baseUrl, enter, async (api, entered) => {
    if (entered.account.id !== account.id) {
      const [there, here] = [entered.account.login, account.login].map(printable)
      throw new CliError('declined', `The browser is signed in as ${there}, but this CLI is signed in as ${here}`, {
        hint: `Nothing was changed. Approve the request in a browser that is signed in as ${here}.`,
      })
    }
    if (password !== undefined) await api.accounts.confirm({ password: password.reveal() }, { signal })
    return await work(api)
  })
}

/** Whether the current account has a password. */
export async function hasPassword({ signal }: CliDeps, api: ApiClient): Promise<boolean> {
  return (await api.providers.identities({ signal })).hasPassword
}

/** Reads the account's current password from standard input or a prompt. */
async function readPassword(deps: CliDeps, server: string, login: string, isPiped: boolean): Promise<Secret> {
  warnIfUnencrypted(deps, server)
  if (isPiped) return await readSecretLine(deps, '-', 'password')
  if (deps.terminal.isInteractive) {
    return await deps.terminal.promptHidden(`Password for ${printable(login)}: `, deps.signal)
  }
  throw new CliError('not-interactive', `This command requires the password for ${login}`, {
    hint: 'Pass it with --password-stdin; see --help.',
  })
}
