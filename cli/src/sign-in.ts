import type { ApiClient } from '@muster/protocol/api/client.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { timeWords } from '@muster/protocol/format/time.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { ALL_SCOPES, type Session } from '@muster/protocol/wire/accounts.ts'
import { clientName } from './approval.ts'
import { saveSignIn } from './credentials.ts'
import { connect, isReadableOnItsWay } from './server.ts'
import type { CliWorld } from './world.ts'

const TOKEN_DAYS = 90

/** Warns before a secret is sent to a coordinator that is not encrypted. */
export function warnIfReadable({ terminal }: CliWorld, server: string): void {
  if (isReadableOnItsWay(server)) terminal.warn(`the connection to ${server} is not encrypted: others can read it`)
}

/** Makes the token of this command line, by a session. */
export async function issueOwnToken(world: CliWorld, api: ApiClient): Promise<Secret> {
  const wish = { name: clientName(world), scopes: [...ALL_SCOPES], expiresInDays: TOKEN_DAYS }
  return new Secret((await api.accounts.createToken(wish, { signal: world.signal })).token)
}

/** Keeps a token that works, and says whose it is. */
export async function keepSignIn(world: CliWorld, server: string, token: Secret): Promise<void> {
  const session = await connect(world, server, token).accounts.session({ signal: world.signal })
  await saveSignIn(world.environment.configFolder, server, {
    token: token.reveal(),
    login: session.account.login,
    expiresAt: session.expiresAt,
  })
  world.terminal.print(
    `Signed in to ${server} as ${printable(session.account.login)} until ${timeWords(session.expiresAt)}.`,
  )
  world.terminal.printJson(signInJson(server, session))
}

/** A session as the commands print it. */
export function signInJson(server: string, session: Session): Readonly<Record<string, unknown>> {
  const { account, scopes, expiresAt } = session
  return { server, login: account.login, accountId: account.id, scopes, expiresAt }
}
