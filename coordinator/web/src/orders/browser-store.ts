import { parseJson } from '@muster/protocol/encoding/json.ts'
import { ClientRecord, type ClientStore } from '@muster/protocol/orders/client.ts'
import { Value } from 'typebox/value'

/**
 * Keeps the keys of this browser in its own storage, which other sites cannot read. Signing out leaves them: they are of
 * no use without a session, and machines would have to be paired again.
 */
export function createBrowserStore(accountId: string): ClientStore {
  const key = `muster-client ${accountId}`
  return {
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
