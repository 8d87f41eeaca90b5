import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { DemoError } from './demo-error.ts'

/** State needed to resume the demo later. The file is readable only by its owner. */
export interface DemoState {
  readonly login: string
  readonly password: string
  /** The account's API token. Undefined until the account exists. */
  readonly token?: string
  /** The coordinator's last URL, which paired machines have stored. */
  readonly coordinatorUrl?: string
}

/** Name of the state file. */
export const STATE_FILE = 'demo.json'

const LOGIN = 'physicist'
/** Omits look-alike characters, since users type the password. */
const PASSWORD_ALPHABET = 'abcdefghijkmnpqrstuvwxyz23456789'
const PASSWORD_GROUPS = 4

/**
 * Reads the state. In a new folder, it draws a password and saves it at once, so that an interruption cannot lose it.
 *
 * @throws {DemoError} usage - the file is corrupt
 */
export async function openState(folder: string): Promise<DemoState> {
  const path = join(folder, STATE_FILE)
  const text = await readFile(path, 'utf8').catch(() => undefined)
  if (text === undefined) {
    const state = { login: LOGIN, password: drawPassword() }
    await saveState(folder, state)
    return state
  }
  const record = parse(text)
  if (record !== undefined) return record
  throw new DemoError('usage', `${path} is corrupt`, { hint: 'Choose a new folder, or omit --data.' })
}

/** Replaces the state file. */
export async function saveState(folder: string, record: DemoState): Promise<void> {
  await replaceFile(join(folder, STATE_FILE), `${JSON.stringify(record, undefined, 2)}\n`)
}

function drawPassword(): string {
  const letter = () => PASSWORD_ALPHABET[systemRandom.integer(PASSWORD_ALPHABET.length)] ?? ''
  const group = () => [letter(), letter(), letter(), letter()].join('')
  return Array.from({ length: PASSWORD_GROUPS }, group).join('-')
}

function parse(text: string): DemoState | undefined {
  try {
    const value: unknown = JSON.parse(text)
    return isRecord(value) ? value : undefined
  } catch {
    return undefined
  }
}

function isRecord(value: unknown): value is DemoState {
  if (typeof value !== 'object' || value === null) return false
  const { login, password, token, coordinatorUrl } = value as Partial<Record<keyof DemoState, unknown>>
  const isText = (one: unknown) => typeof one === 'string'
  return isText(login) && isText(password) && [token, coordinatorUrl].every((one) => one === undefined || isText(one))
}
