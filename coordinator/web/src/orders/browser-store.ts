import { parseJson } from '@muster/protocol/encoding/json.ts'
import { ClientRecord, type ClientStore } from '@muster/protocol/orders/client.ts'
import { Value } from 'typebox/value'

/**
 * Stores this browser's keys in local storage, which other sites cannot read. They survive sign-out: they are useless
 * without a session, and losing them would mean pairing machines again.
 */
export function createBrowserStore(accountId: string): ClientStore {
  const key = `muster-client ${accountId}`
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
