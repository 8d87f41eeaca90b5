import { ApiError } from '@muster/protocol/api/api-error.ts'
import { type ApiClient, createApiClient } from '@muster/protocol/api/client.ts'
import { createCookieFetch } from '@muster/protocol/api/cookie-fetch.ts'
import type { ClientRecord, OwnerClient } from '@muster/protocol/orders/client.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { ALL_SCOPES } from '@muster/protocol/wire/accounts/accounts.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { openDemoClient, readDemoKeys } from './client.ts'
import { DemoError } from './demo-error.ts'
import { type DemoState, openState, STATE_FILE, saveState } from './state-file.ts'

/** The demo's user account. */
export interface DemoAccount {
  readonly login: string
  readonly password: Secret
  readonly token: Secret
  /** A client authenticated with that API token. */
  readonly api: ApiClient
  /** Signs the demo's deployments and orders. */
  readonly client: OwnerClient
  /** That client's keys. */
  readonly keys: ClientRecord
  /**
   * Runs `work` in a browser session, for operations that tokens cannot perform.
   *
   * @throws {DemoError} cloud-failed - the password has changed
   */
  inSession<T>(work: (browser: ApiClient) => Promise<T>): Promise<T>
}

/**
 * Opens the demo account stored in `folder`, or creates it. An interrupted setup is resumed. With `setupToken`, the new
 * account is an operator.
 */
export async function openAccount(baseUrl: string, folder: string, setupToken?: string): Promise<DemoAccount> {
  const record = await openState(folder)
  const token = record.token ?? (await createAccount(baseUrl, record, setupToken))
  await saveState(folder, { ...record, token, coordinatorUrl: baseUrl })
  const api = createApiClient({ baseUrl, random: systemRandom, fetch, token: new Secret(token) })
  const inSession: DemoAccount['inSession'] = async (work) => {
    const browser = openBrowser(baseUrl)
    await signIn(browser, record)
    return await work(browser).finally(() => browser.accounts.signOut())
  }
  const { login, password } = record
  return {
    login,
    password: new Secret(password),
    token: new Secret(token),
    api,
    client: await openDemoClient(api, folder),
    keys: await readDemoKeys(folder),
    inSession,
  }
}

function openBrowser(baseUrl: string): ApiClient {
  return createApiClient({
    baseUrl,
    random: systemRandom,
    fetch: createCookieFetch(fetch, new URL(baseUrl).origin),
  })
}

async function signIn({ accounts }: ApiClient, { login, password }: DemoState): Promise<void> {
  try {
    await accounts.signIn({ login, password })
  } catch (cause) {
    if (!(cause instanceof ApiError && cause.code === 'wrong-credentials')) throw cause
    throw new DemoError('cloud-failed', `The password for ${login} has changed`, {
      cause,
      hint: `Put the new password into ${STATE_FILE} in your --data folder.`,
    })
  }
}

/** @returns an API token for the account */
async function createAccount(baseUrl: string, { login, password }: DemoState, setupToken?: string): Promise<string> {
  const browser = openBrowser(baseUrl)
  await browser.accounts.signUp({ login, password, ...withoutUndefined({ setupToken }) }).catch((error: unknown) => {
    const exists = error instanceof ApiError && ['login-taken', 'registration-closed'].includes(error.code)
    if (!exists) throw error
    return browser.accounts.signIn({ login, password })
  })
  const { token } = await browser.accounts.createToken({
    name: 'npm start',
    scopes: [...ALL_SCOPES],
    expiresInDays: 366,
  })
  await browser.accounts.signOut()
  return token
}
