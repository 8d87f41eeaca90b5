import { type ClientKeys, ClientRecord, type ClientStore, generateClientKeys } from '@muster/protocol/orders/client.ts'
import { cacheFormat, decodeStored, storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { Type } from 'typebox'
import { browserRandom } from '../api/browser-random.ts'

const KEY_PREFIX = 'muster-client '
const NEW_KEYS = 'muster-new-client'
const NewKeys = Type.Pick(ClientRecord, ['party', 'linkSecret'])
/** Nothing has been signed with these keys yet. */
const NEW_KEYS_FORMAT = cacheFormat('browser/new-keys', NewKeys)
const FORMAT = storedFormat('browser/keys', ClientRecord, {
  recovery: "Use another of your devices, or clear this site's data in the browser and link it again.",
})

/** Generates the keys that this browser will use after it has signed in. Undefined if it has been a client before. */
export async function prepareNewKeys(): Promise<ClientKeys | undefined> {
  if (Object.keys(localStorage).some((key) => key.startsWith(KEY_PREFIX))) return undefined
  const keys = takeNewKeys() ?? (await generateClientKeys(browserRandom))
  localStorage.setItem(NEW_KEYS, JSON.stringify(keys))
  return keys
}

/** Returns the keys from `prepareNewKeys`, once. */
export function takeNewKeys(): ClientKeys | undefined {
  const keys = decodeStored(NEW_KEYS_FORMAT, localStorage.getItem(NEW_KEYS) ?? undefined, NEW_KEYS)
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
    load: async () => decodeStored(FORMAT, localStorage.getItem(key) ?? undefined, "This browser's key record"),
    async save(record) {
      localStorage.setItem(key, JSON.stringify(record))
    },
  }
}
