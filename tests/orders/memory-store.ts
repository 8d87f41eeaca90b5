import type { ClientRecord, ClientStore } from '@muster/protocol/orders/client.ts'

/** Keeps the record of a client as long as the test runs. */
export function createMemoryStore(): ClientStore & { readonly record: () => ClientRecord | undefined } {
  let kept: ClientRecord | undefined
  return {
    load: async () => kept,
    async save(record) {
      kept = structuredClone(record)
    },
    record: () => kept,
  }
}
