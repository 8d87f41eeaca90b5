import type { ApiClient } from '@muster/protocol/api/client.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import type { Secret } from '@muster/protocol/secret.ts'
import type { Command } from 'commander'
import { byApproval } from './approval.ts'
import { CliError } from './cli-error.ts'
import { readSecretLine } from './passphrase.ts'
import { openServer } from './server.ts'
import { enterByPassword, inSession } from './session.ts'
import { warnIfReadable } from './sign-in.ts'
import type { CliWorld } from './world.ts'

/** How somebody shows that it is still her. */
export interface Confirmation {
  readonly passwordStdin?: boolean
  readonly browser?: boolean
}

/** Adds its options to a command. */
export function addConfirmation(command: Command): Command {
  return command
    .option('--password-stdin', 'read your password from standard input instead of asking for it')
    .option('--browser', 'confirm in the browser instead; accounts without a password always do')
}

/**
 * Does what a token may not do, since whoever has stolen one could keep the account by it: in a session whose owner has just
 * shown that it is her, with her password or in the browser.
 *
 * @param purpose - told in the browser, as in "to revoke a token"
 * @throws {CliError} not-signed-in - another password; declined - the browser is signed in as somebody else
 */
export async function inConfirmedSession<T>(
  world: CliWorld,
  { passwordStdin = false, browser = false }: Confirmation,
  purpose: string,
  work: (api: ApiClient) => Promise<T>,
): Promise<T> {
  if (passwordStdin && browser) throw new CliError('usage', '--password-stdin and --browser exclude each other')
  const asking = await openServer(world)
  const { account } = await asking.accounts.session({ signal: world.signal })
  const isByPassword = passwordStdin || (!browser && (await hasPassword(world, asking)))
  const password = isByPassword ? await readPassword(world, asking.baseUrl, account.login, passwordStdin) : undefined
  const { signal } = world
  const enter = (api: ApiClient) =>
    password === undefined
      ? byApproval(world, api, { kind: 'command', purpose }, (code) => api.accounts.deviceSession(code, { signal }))
      : enterByPassword(world, api, { login: account.login, password: password.reveal() })
  return await inSession(world, asking.baseUrl, enter, async (api, entered) => {
    if (entered.account.id !== account.id) {
      const [there, here] = [entered.account.login, account.login].map(printable)
      throw new CliError('declined', `That browser is signed in as ${there}, and this command line as ${here}`, {
        hint: `Nothing was changed. Approve it where you are signed in as ${here}.`,
      })
    }
    if (password !== undefined) await api.accounts.confirm(password.reveal(), { signal })
    return await work(api)
  })
}

/** Whether the account that asks has one. */
export async function hasPassword({ signal }: CliWorld, api: ApiClient): Promise<boolean> {
  return (await api.providers.identities({ signal })).hasPassword
}

/** The present password of an account. */
export async function readPassword(world: CliWorld, server: string, login: string, isPiped: boolean): Promise<Secret> {
  warnIfReadable(world, server)
  if (isPiped) return await readSecretLine(world, '-', 'password')
  if (world.terminal.isInteractive) {
    return await world.terminal.askHidden(`Password of ${printable(login)}: `, world.signal)
  }
  throw new CliError('not-interactive', `This needs the password of ${login}`, {
    hint: 'Give it with --password-stdin; see --help.',
  })
}
