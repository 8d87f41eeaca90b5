import { readdir, readFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { decodeContext } from '@muster/contexts/userdata/decode.ts'
import { describeHeading, readHeading } from '@muster/contexts/userdata/heading.ts'
import { ApiError } from '@muster/protocol/api/api-error.ts'
import { type ApiClient, createApiClient } from '@muster/protocol/api/client.ts'
import { createCookieFetch } from '@muster/protocol/api/cookie-fetch.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { openDemoClient, readDemoKey } from './client.ts'
import { DemoError } from './demo-error.ts'
import { type DemoState, loadState, STATE_FILE, saveState } from './state-file.ts'

/** The demo's user account. */
export interface DemoAccount {
  readonly login: string
  readonly password: Secret
  /** A client authenticated with an API token. */
  readonly api: ApiClient
  /** Signs the demo's deployments and orders. */
  readonly client: OwnerClient
  /** That client as a client key. */
  readonly clientKey: Secret
  /**
   * Runs `work` in a browser session, for operations that tokens cannot perform.
   *
   * @throws {DemoError} cloud-failed - the password has changed
   */
  inSession<T>(work: (browser: ApiClient) => Promise<T>): Promise<T>
  /** Whether a previous `npm start` created the account. */
  readonly isOld: boolean
}

const LOGIN = 'physicist'
/** Omits look-alike characters, since users type the password. */
const PASSWORD_ALPHABET = 'abcdefghijkmnpqrstuvwxyz23456789'
const PASSWORD_GROUPS = 4

/**
 * Opens the demo account stored in `folder`. A new account gets every `*.context` file in `samples`. An interrupted
 * setup is resumed. With `setupToken`, the new account is an operator.
 */
export async function openAccount(
  baseUrl: string,
  folder: string,
  samples: string,
  setupToken?: string,
): Promise<DemoAccount> {
  const known = await loadState(folder)
  const record = known ?? { login: LOGIN, password: drawPassword() }
  // Save before creating the account, so that an interruption cannot lose the password.
  await saveState(folder, { ...record, coordinatorUrl: baseUrl })
  const token = record.token ?? (await seed(baseUrl, record, samples, setupToken))
  await saveState(folder, { ...record, token, coordinatorUrl: baseUrl })
  const api = createApiClient({ baseUrl, random: systemRandom, fetch, token: new Secret(token) })
  const inSession: DemoAccount['inSession'] = async (work) => {
    const browser = openBrowser(baseUrl)
    await signIn(browser, record)
    return await work(browser).finally(() => browser.accounts.signOut())
  }
  const { login, password, token: earlier } = record
  return {
    login,
    password: new Secret(password),
    api,
    client: await openDemoClient(api, folder),
    clientKey: await readDemoKey(folder),
    inSession,
    isOld: earlier !== undefined,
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

/** Creates the account and any missing contexts, then signs out. @returns an API token for the account */
async function seed(
  baseUrl: string,
  { login, password }: DemoState,
  samples: string,
  setupToken?: string,
): Promise<string> {
  const browser = openBrowser(baseUrl)
  await browser.accounts.signUp({ login, password, ...withoutUndefined({ setupToken }) }).catch((error: unknown) => {
    if (error instanceof ApiError && error.code === 'login-taken') return browser.accounts.signIn({ login, password })
    throw error
  })
  await publishSamples(browser, samples)
  const { token } = await browser.accounts.createToken({
    name: 'npm start',
    scopes: [
      'contexts:read',
      'contexts:write',
      'machines:read',
      'machines:write',
      'pairings:claim',
      'clusters:read',
      'clusters:write',
    ],
    expiresInDays: 366,
  })
  await browser.accounts.signOut()
  return token
}

async function publishSamples({ contexts }: ApiClient, folder: string): Promise<void> {
  const files = (await readdir(folder)).filter((name) => name.endsWith('.context'))
  for (const file of files) {
    const name = basename(file, '.context')
    if ((await contexts.list({ name })).items.length > 0) continue
    const body = await readFile(join(folder, file), 'utf8')
    const heading = readHeading(decodeContext(body))
    const description = heading === undefined ? '' : describeHeading(heading)
    await contexts.create({ name, description, format: 'plain', body, note: 'built-in sample' })
  }
}

function drawPassword(): string {
  const letter = () => PASSWORD_ALPHABET[systemRandom.integer(PASSWORD_ALPHABET.length)] ?? ''
  const group = () => [letter(), letter(), letter(), letter()].join('')
  return Array.from({ length: PASSWORD_GROUPS }, group).join('-')
}
