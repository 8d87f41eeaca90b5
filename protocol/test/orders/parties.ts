import type { ApiClient } from '../../src/api/client.ts'
import { type ClientRecord, type OwnerClient, openClient } from '../../src/orders/client.ts'
import { generateParty, openParty, type Party } from '../../src/orders/party.ts'
import type { Client } from '../../src/wire/accounts/keyring.ts'
import { createSeededBytes } from '../pairing/seeded-bytes.ts'

export const ACCOUNT = 'acc_01hzzzzzzzzzzzzzzzzzzzzzzz'

/** A party with keys of its own. */
export async function newParty(seed: number): Promise<Party> {
  return openParty(await generateParty(createSeededBytes(seed)))
}

/** The entry of a party in a keyring. */
export function clientOf({ keys }: Party, name: string): Client {
  return { ...keys, name, addedAt: '2026-01-01T00:00:00Z' }
}

/** Opens the account's first client, which remembers what it saves. */
export function openLaptop(api: ApiClient): Promise<OwnerClient> {
  let record: ClientRecord | undefined
  return openClient({
    ...{ api, accountId: ACCOUNT, name: 'laptop', random: createSeededBytes(5), now: () => '2026-01-01T00:00:00Z' },
    store: {
      load: async () => record,
      save: async (next) => {
        record = next
      },
    },
  })
}
