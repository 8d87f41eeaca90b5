import type { ApiClient } from '@muster/protocol/api/client.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatTime } from '@muster/protocol/format/time.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { ALL_SCOPES, type Session } from '@muster/protocol/wire/accounts/accounts.ts'
import type { CliDeps } from '../deps.ts'
import { saveSignIn } from './credentials.ts'
import { clientName } from './device-flow.ts'
import { openOwnerClient } from './owner-client.ts'
import { connect, isUnencrypted } from './server.ts'

const TOKEN_DAYS = 90

/** Warns before a secret is sent over an unencrypted connection. */
export function warnIfUnencrypted({ terminal }: CliDeps, server: string): void {
  if (isUnencrypted(server)) terminal.warn(`the connection to ${server} is not encrypted, so others can read it`)
}

/** Creates this CLI's API token. Requires a session. */
export async function issueOwnToken(deps: CliDeps, api: ApiClient): Promise<Secret> {
  const request = { name: clientName(deps), scopes: [...ALL_SCOPES], expiresInDays: TOKEN_DAYS }
  return new Secret((await api.accounts.createToken(request, { signal: deps.signal })).token)
}

/**
 * Signs in with a token, makes the server the default, and syncs this CLI's keys, without any prompt or output. The first
 * client of an account is linked by this; a later one still needs approval.
 */
export async function signInAndLink(
  deps: CliDeps,
  server: string,
  token: Secret,
): Promise<{ readonly api: ApiClient; readonly client: OwnerClient }> {
  await verifyAndSave(deps, server, token)
  const api = connect(deps, server, token)
  return { api, client: await openOwnerClient(deps, api) }
}

async function verifyAndSave(deps: CliDeps, server: string, token: Secret): Promise<Session> {
  const session = await connect(deps, server, token).accounts.session({ signal: deps.signal })
  await saveSignIn(deps.environment.configFolder, server, {
    token: token.reveal(),
    login: session.account.login,
    expiresAt: session.expiresAt,
  })
  return session
}

/** Verifies and stores a token, and prints the account that it belongs to. */
export async function storeToken(deps: CliDeps, server: string, token: Secret): Promise<void> {
  const session = await verifyAndSave(deps, server, token)
  deps.terminal.print(
    `Signed in to ${server} as ${printable(session.account.login)} until ${formatTime(session.expiresAt)}.`,
  )
  deps.terminal.printJson(signInJson(server, session))
}

/** Converts a session for `--json`. */
export function signInJson(server: string, session: Session): Readonly<Record<string, unknown>> {
  const { account, scopes, expiresAt } = session
  return { server, login: account.login, accountId: account.id, scopes, expiresAt }
}
