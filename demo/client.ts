import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { ClientRecord, type ClientStore, type OwnerClient, openClient } from '@muster/protocol/orders/client.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'

/** Reads the demo's own keys, which it shares with its CLI, and with which the user's browser links itself. */
export async function readDemoKeys(folder: string): Promise<ClientRecord> {
  const record = await storeIn(folder).load()
  if (record === undefined) throw new Error('the demo has no client yet')
  return record
}

function storeIn(folder: string): ClientStore {
  const path = join(folder, 'client.json')
  return {
    load: async () => decodeJson(ClientRecord, await readFile(path, 'utf8').catch(() => undefined)),
    save: (record) => replaceFile(path, JSON.stringify(record)),
  }
}

/** Opens the client that signs the demo's deployments and orders. Its keys are stored in the demo's folder. */
export async function openDemoClient(api: ApiClient, folder: string): Promise<OwnerClient> {
  const store = storeIn(folder)
  const { id: accountId } = (await api.accounts.session()).account
  const now = () => isoTime(systemClock.now())
  const client = await openClient({ api, accountId, name: 'npm start', store, random: systemRandom, now })
  await client.synchronize()
  return client
}
