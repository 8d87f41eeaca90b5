import { decodeJson, parseJson } from '@muster/protocol/encoding/json.ts'
import { type ClientKeys, ClientRecord, type ClientStore, generateClientKeys } from '@muster/protocol/orders/client.ts'
import { Type } from 'typebox'
import { Value } from 'typebox/value'
import { browserRandom } from '../api/browser-random.ts'

const KEY_PREFIX = 'muster-client '
const NEW_KEYS = 'muster-new-client'
const NewKeys = Type.Pick(ClientRecord, ['party', 'linkSecret'])

/** Generates the keys that this browser will use after it has signed in. Undefined if it has been a client before. */
export async function prepareNewKeys(): Promise<ClientKeys | undefined> {
  if (Object.keys(localStorage).some((key) => key.startsWith(KEY_PREFIX))) return undefined
  const keys = takeNewKeys() ?? (await generateClientKeys(browserRandom))
  localStorage.setItem(NEW_KEYS, JSON.stringify(keys))
  return keys
}

/** Returns the keys from `prepareNewKeys`, once. */
export function takeNewKeys(): ClientKeys | undefined {
  const keys = decodeJson(NewKeys, localStorage.getItem(NEW_KEYS) ?? '')
  localStorage.removeItem(NEW_KEYS)
  return keys
}

/**
 * Stores this browser's keys in local storage, which other sites cannot read. They survive sign-out: they are useless
 * without a session, and losing them would mean pairing machines again.
 */
export function createBrowserStore(accountId: string): ClientStore {
  const key = KEY_PREFIX + accountId
  return {
    // Web Locks exist only on https and localhost.
    withLock: async (work) => await ('locks' in navigator ? navigator.locks.request(key, work) : work()),
    async load() {
      const text = localStorage.getItem(key)
      const value: unknown = text === null ? undefined : parseJson(text)
      return Value.Check(ClientRecord, value) ? value : undefined
    },
    async save(record) {
      localStorage.setItem(key, JSON.stringify(record))
    },
  }
}
