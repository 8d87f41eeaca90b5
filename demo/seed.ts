import { readdir, readFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { decodeContext } from '@muster/contexts/userdata/decode.ts'
import { describeHeading, readHeading } from '@muster/contexts/userdata/heading.ts'
import { ApiError } from '@muster/protocol/api/api-error.ts'
import { type ApiClient, createApiClient } from '@muster/protocol/api/client.ts'
import { createCookieFetch } from '@muster/protocol/api/cookie-fetch.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { loadRecord, RECORD_FILE, saveRecord, type WorldRecord } from './record.ts'
import { WorldError } from './world-error.ts'

/** The account of a world. */
export interface WorldAccount {
  readonly login: string
  readonly password: Secret
  /** Signed in by a token, as a script would be. */
  readonly api: ApiClient
  /** Does something in a session, for what no token may do. @throws {WorldError} cloud-failed - the password was changed */
  inSession<T>(work: (browser: ApiClient) => Promise<T>): Promise<T>
  /** Whether an earlier `npm start` has made it. */
  readonly isOld: boolean
}

const LOGIN = 'physicist'
/** Without letters and digits that look alike, since people type it. */
const PASSWORD_ALPHABET = 'abcdefghijkmnpqrstuvwxyz23456789'
const PASSWORD_GROUPS = 4

/**
 * Opens the account of the world in `folder`. A new one gets every `*.context` file of `samples` under its name; one that
 * was not finished is finished.
 */
export async function openAccount(baseUrl: string, folder: string, samples: string): Promise<WorldAccount> {
  const known = await loadRecord(folder)
  const record = known ?? { login: LOGIN, password: drawPassword() }
  // Before the account is made: else its password would be lost after a stop in between.
  await saveRecord(folder, { ...record, coordinatorUrl: baseUrl })
  const token = record.token ?? (await seed(baseUrl, record, samples))
  await saveRecord(folder, { ...record, token, coordinatorUrl: baseUrl })
  const api = createApiClient({ baseUrl, random: systemRandom, fetch, token: new Secret(token) })
  const inSession: WorldAccount['inSession'] = async (work) => {
    const browser = openBrowser(baseUrl)
    await signIn(browser, record)
    return await work(browser).finally(() => browser.accounts.signOut())
  }
  const { login, password, token: earlier } = record
  return { login, password: new Secret(password), api, inSession, isOld: earlier !== undefined }
}

function openBrowser(baseUrl: string): ApiClient {
  return createApiClient({
    baseUrl,
    random: systemRandom,
    fetch: createCookieFetch(fetch, new URL(baseUrl).origin),
  })
}

async function signIn({ accounts }: ApiClient, { login, password }: WorldRecord): Promise<void> {
  try {
    await accounts.signIn({ login, password })
  } catch (cause) {
    if (!(cause instanceof ApiError && cause.code === 'wrong-credentials')) throw cause
    throw new WorldError('cloud-failed', `The password of ${login} was changed`, {
      cause,
      hint: `Write the new one into ${RECORD_FILE} of the folder that you name with --data.`,
    })
  }
}

/** Makes account and contexts as far as they are missing, and signs out. @returns a token of the account */
async function seed(baseUrl: string, { login, password }: WorldRecord, samples: string): Promise<string> {
  const browser = openBrowser(baseUrl)
  await browser.accounts.signUp({ login, password }).catch((error: unknown) => {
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
    await contexts.create({ name, description, format: 'plain', body, note: 'as shipped' })
  }
}

function drawPassword(): string {
  const letter = () => PASSWORD_ALPHABET[systemRandom.integer(PASSWORD_ALPHABET.length)] ?? ''
  const group = () => [letter(), letter(), letter(), letter()].join('')
  return Array.from({ length: PASSWORD_GROUPS }, group).join('-')
}
