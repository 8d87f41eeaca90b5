import {
  type DeploymentInput,
  draftDeployment,
  packDraft,
  startDeployment,
} from '@muster/clusters/deploy/deploy-cluster.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { type ClientRecord, type OwnerClient, openClient } from '@muster/protocol/orders/client.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'

/** Opens a client of the signed-in account, with keys in memory. It is trusted only if it is the account's first. */
export async function openTestClient(api: ApiClient): Promise<OwnerClient> {
  let record: ClientRecord | undefined
  const store = {
    load: async () => record,
    async save(next: ClientRecord) {
      record = next
    },
  }
  const { id: accountId } = (await api.accounts.session()).account
  const now = () => new Date().toISOString()
  const client = await openClient({ api, accountId, name: 'test', store, random: systemRandom, now })
  await client.synchronize()
  return client
}

/** Plans, signs and submits a deployment, as `muster up --yes --no-wait` does. */
export async function deployAs(client: OwnerClient, input: DeploymentInput, signal?: AbortSignal) {
  const options = { now: Date.now(), signal }
  const draft = await draftDeployment(client, input, options)
  const open = () => Promise.reject(new Error('the cluster uses a sealed context'))
  const contents = await packDraft(client, draft, { open, random: systemRandom, signal })
  return await startDeployment(client, draft, { contents }, options)
}
