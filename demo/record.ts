import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { WorldError } from './world-error.ts'

/** State that a world needs to go on later; the file is private to its user. */
export interface WorldRecord {
  readonly login: string
  readonly password: string
  /** Of the account; undefined until the sample contexts are there. */
  readonly token?: string
  /** Where the coordinator was reached; machines know it by this address. */
  readonly coordinatorUrl?: string
}

/** Name of the file. */
export const RECORD_FILE = 'world.json'

/** Reads it; undefined in a new folder. @throws {WorldError} usage - it is damaged */
export async function loadRecord(folder: string): Promise<WorldRecord | undefined> {
  const path = join(folder, RECORD_FILE)
  const text = await readFile(path, 'utf8').catch(() => undefined)
  if (text === undefined) return undefined
  const record = parse(text)
  if (record !== undefined) return record
  throw new WorldError('usage', `${path} is damaged`, { hint: 'Name a new folder, or leave out --data.' })
}

/** Replaces it. */
export async function saveRecord(folder: string, record: WorldRecord): Promise<void> {
  await replaceFile(join(folder, RECORD_FILE), `${JSON.stringify(record, undefined, 2)}\n`)
}

function parse(text: string): WorldRecord | undefined {
  try {
    const value: unknown = JSON.parse(text)
    return isRecord(value) ? value : undefined
  } catch {
    return undefined
  }
}

function isRecord(value: unknown): value is WorldRecord {
  if (typeof value !== 'object' || value === null) return false
  const { login, password, token, coordinatorUrl } = value as Partial<Record<keyof WorldRecord, unknown>>
  const isText = (one: unknown) => typeof one === 'string'
  return isText(login) && isText(password) && [token, coordinatorUrl].every((one) => one === undefined || isText(one))
}
