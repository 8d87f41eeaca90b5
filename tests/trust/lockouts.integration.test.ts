import { readCluster, type VerifiedCluster } from '@muster/clusters/deploy/read-cluster.ts'
import { reviseDeployment } from '@muster/clusters/deploy/revise-deployment.ts'
import { signCluster } from '@muster/clusters/deploy/sign-cluster.ts'
import { linkWith } from '@muster/clusters/devices/sync-clusters.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { withoutClient } from '@muster/protocol/orders/keyring.ts'
import { MAX_REVISION, type SignedCluster } from '@muster/protocol/wire/clusters/signed-clusters.ts'
import { expect, test } from 'vitest'
import { startFakeAgent } from '../cli/harness/fake-cloud-agent.ts'
import { startCoordinatorHere } from '../cli/harness/in-process-coordinator.ts'
import { deployAs, openTestClient } from '../owner.ts'
import { signUp } from '../running/account.ts'

const YEAR_SECONDS = 365 * 86_400
const now = () => ({ now: Date.now() })

/** The owner has deployed a cluster, and a thief has one of her linked clients. */
async function start(stack: AsyncDisposableStack) {
  const coordinator = await startCoordinatorHere()
  stack.defer(() => coordinator.stop())
  const { api } = await signUp(coordinator.url)
  const [owner, thief] = [await openTestClient(api), await openTestClient(api)]
  await linkWith(owner, thief, now())
  stack.use(await startFakeAgent(coordinator.url, (await api.clouds.create({ name: 'north' })).token))
  const definition = { services: [{ name: 'worker', kind: 'scalable' as const, min: 1 }], clouds: [{ name: 'north' }] }
  const { cluster } = await deployAs(owner, { name: 'farm', definition })
  /** Signs the cluster as the thief, from numbers of his choice. */
  const sign = async (numbers: Partial<VerifiedCluster>, through = api) =>
    await signCluster({ ...thief, api: through }, { ...(await readCluster(thief, cluster, {})), ...numbers }, {}, now())
  return { api, owner, thief, cluster, sign }
}

function withClusters(api: ApiClient, clusters: Partial<ApiClient['clusters']>): ApiClient {
  return { ...api, clusters: { ...api.clusters, ...clusters } }
}

test('the owner takes a cluster back from a removed client that has pushed its numbers as far as it could', async () => {
  await using stack = new AsyncDisposableStack()
  const { api, owner, thief, cluster, sign } = await start(stack)
  await sign({ lastSerial: Math.floor(Date.now() / 1000) + 99 * YEAR_SECONDS })
  const skip = async () => sign({ lastRevision: (await api.clusters.deployment(cluster.id)).revision + 9999 })
  let skips = 0
  while (skips < 10 && (await skip().then(Boolean, () => false))) skips += 1
  expect.soft(skips).toBe(4)

  // Her client has seen none of this, so it has only the coordinator's word for the numbers.
  await owner.amend((keyring) => withoutClient(keyring, thief.party.keys.signing))
  const current = await readCluster(owner, cluster, { force: true })
  expect(current.problem).toMatchObject({ code: 'unverified' })
  const { active, deployment } = await readCluster(thief, cluster, {})
  const change = {
    definition: { version: 1, definition: active?.definition ?? cluster.definition },
    state: deployment?.state ?? expect.unreachable(),
    agents: deployment?.signed.agents ?? [],
    contents: { seed: 'A'.repeat(43), contexts: [] },
  }
  await signCluster(owner, current, change, now())
  expect(await reviseDeployment(owner, cluster, () => ({ isPaused: true }), now())).toMatchObject({ isPaused: true })
})

test.each([
  ['revision', { lastRevision: MAX_REVISION - 1 }],
  ['serial', { lastSerial: Number.MAX_SAFE_INTEGER - 1 }],
])('a client does not continue from the last %s, even if the coordinator helps the thief', async (_, numbers) => {
  await using stack = new AsyncDisposableStack()
  const { api, owner, cluster, sign } = await start(stack)
  let shown: SignedCluster = await api.clusters.signed(cluster.id)
  const hostile = withClusters(api, {
    signed: async () => shown,
    async submit(_id, change) {
      shown = { ...shown, ...change }
    },
  })
  await sign(numbers, hostile)
  await expect(readCluster({ ...owner, api: hostile }, cluster, {})).rejects.toThrow(/does not verify.*too high/)
  expect(await reviseDeployment(owner, cluster, () => ({ isPaused: true }), now())).toMatchObject({ revision: 2 })
})
