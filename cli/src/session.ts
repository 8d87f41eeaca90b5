import { ApiError } from '@muster/protocol/api/api-error.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { createCookieFetch } from '@muster/protocol/api/cookie-fetch.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import type { Credentials, Session } from '@muster/protocol/wire/accounts.ts'
import { CliError } from './cli-error.ts'
import { connect } from './server.ts'
import type { CliWorld } from './world.ts'

/** Nobody waits longer for the end of a session. */
const LEAVE_MS = 5000

/**
 * Does something in a session, for what a token may not do. The session is in memory only, and ends with the work.
 *
 * @param enter - signs in
 */
export async function inSession<S, T>(
  world: CliWorld,
  server: string,
  enter: (api: ApiClient) => Promise<S>,
  work: (api: ApiClient, entered: S) => Promise<T>,
): Promise<T> {
  const fetch = createCookieFetch(world.fetch, new URL(server).origin)
  const api = connect({ ...world, fetch }, server)
  const entered = await enter(api)
  try {
    return await work(api, entered)
  } finally {
    // Also after Ctrl-C. One that cannot be ended, or has ended with its account, is of no use to anybody.
    await api.accounts.signOut({ signal: AbortSignal.timeout(LEAVE_MS) }).catch(() => undefined)
  }
}

/** Begins a session of an account that is known. @throws {CliError} not-signed-in - another password */
export async function enterByPassword(
  { signal }: CliWorld,
  { accounts }: ApiClient,
  credentials: Credentials,
): Promise<Session> {
  try {
    return await accounts.signIn(credentials, { signal })
  } catch (cause) {
    if (!(cause instanceof ApiError && cause.code === 'wrong-credentials')) throw cause
    throw new CliError('not-signed-in', `That is not the password of ${printable(credentials.login)}`, {
      cause,
      hint: 'Try again. After five wrong ones you have to wait.',
    })
  }
}
