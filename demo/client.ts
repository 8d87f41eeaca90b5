import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { ClientRecord, type ClientStore, type OwnerClient, openClient } from '@muster/protocol/orders/client.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'

/** Opens the client that signs the demo's deployments and orders. Its keys are stored in the demo's folder. */
export async function openDemoClient(api: ApiClient, folder: string): Promise<OwnerClient> {
  const path = join(folder, 'client.json')
  const store: ClientStore = {
    load: async () => decodeJson(ClientRecord, await readFile(path, 'utf8').catch(() => undefined)),
    save: (record) => replaceFile(path, JSON.stringify(record)),
  }
  const { id: accountId } = (await api.accounts.session()).account
  const now = () => isoTime(systemClock.now())
  const client = await openClient({ api, accountId, name: 'npm start', store, random: systemRandom, now })
  await client.synchronize()
  return client
}
