import { ApiError } from '@muster/protocol/api/api-error.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { createCookieFetch } from '@muster/protocol/api/cookie-fetch.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import type { Credentials, Session } from '@muster/protocol/wire/accounts/accounts.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import type { CliDeps } from '../deps.ts'
import { connect } from './server.ts'

/** Timeout for signing out of a session. */
const SIGN_OUT_TIMEOUT_MS = 5000

/**
 * Runs `work` in a temporary in-memory session, for operations that tokens cannot perform.
 *
 * @param enter - signs in
 */
export async function inSession<S, T>(
  deps: CliDeps,
  server: string,
  enter: (api: ApiClient) => Promise<S>,
  work: (api: ApiClient, entered: S) => Promise<T>,
): Promise<T> {
  const fetch = createCookieFetch(deps.fetch, new URL(server).origin)
  const api = connect({ ...deps, fetch }, server)
  const entered = await enter(api)
  try {
    return await work(api, entered)
  } finally {
    // Also runs after Ctrl-C. Failures are harmless, because the cookie exists only in this process.
    await api.accounts.signOut({ signal: AbortSignal.timeout(SIGN_OUT_TIMEOUT_MS) }).catch(() => undefined)
  }
}

/** Signs in to an existing account with a password. @throws {CliError} not-signed-in - wrong password */
export async function signInWithPassword(
  { signal }: CliDeps,
  { accounts }: ApiClient,
  credentials: Credentials,
): Promise<Session> {
  try {
    return await accounts.signIn(credentials, { signal })
  } catch (cause) {
    if (!(cause instanceof ApiError && cause.code === 'wrong-credentials')) throw cause
    throw new CliError('not-signed-in', `Incorrect password for ${printable(credentials.login)}`, {
      cause,
      hint: 'Try again. After five failed attempts you will have to wait.',
    })
  }
}
