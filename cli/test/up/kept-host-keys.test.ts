import type { Volume } from '@muster/clouds/cloud/volumes.ts'
import { inventoryOf } from '@muster/gateway/inventory.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import { expect, test } from 'vitest'
import { loadCarryOver, saveCarryOver } from '../../src/files/carry-over.ts'
import {
  discardKeptHostKeys,
  findGatewayHostKey,
  findKeptHostKeys,
  recordHostKeys,
} from '../../src/up/kept-host-keys.ts'
import { createLaptop } from '../laptop.ts'

const GATEWAY_KEY = { key: 'kept' }

type Draft = Parameters<typeof findKeptHostKeys>[2]
const clientAt = (lastRemoval: number) =>
  ({ accountId: 'acc', keyring: () => ({ accountId: 'acc', lastRemoval }) }) as OwnerClient

/** A computer on which `down` has kept the host keys of a gateway, and of the cluster `lab` in two clouds. */
async function takeDown() {
  const { deps } = createLaptop()
  const since = { account: 'acc', epoch: 3 }
  await saveCarryOver(deps, 'clusters', 'lab', { since, kept: { seed: 'kept', clouds: ['north', 'south'], route: '' } })
  await saveCarryOver(deps, 'gateways', 'gw', { since, kept: GATEWAY_KEY })
  async function isReused({ lastRemoval = 3, clouds = ['north', 'south'], hasNewSecrets = false, owner = '' } = {}) {
    const draft = { name: 'lab', owner: owner || undefined, definition: { clouds: clouds.map((name) => ({ name })) } }
    const found = await findKeptHostKeys(deps, clientAt(lastRemoval), draft as Draft, hasNewSecrets)
    return found?.bundle.hostKeySeed === 'kept'
  }
  return { deps, isReused }
}

test.each([
  ['after a device was removed elsewhere', { lastRemoval: 4 }],
  ['when it has left a cloud, whose agent knows them', { clouds: ['north'] }],
  ['with --rotate-secrets', { hasNewSecrets: true }],
  ["if it is somebody else's", { owner: 'bob' }],
])('a cluster does not get the kept host keys %s', async (_, change) => {
  const { isReused } = await takeDown()
  expect([await isReused(), await isReused(change)]).toEqual([true, false])
})

test('a removal on this computer discards the keys of clusters and gateways', async () => {
  const { deps, isReused } = await takeDown()
  expect(await findGatewayHostKey(deps, 'gw', undefined)).toEqual(GATEWAY_KEY)
  await discardKeptHostKeys(deps)
  expect([await isReused(), await findGatewayHostKey(deps, 'gw', undefined)]).toEqual([false, undefined])
})

test('after a removal, a cluster that comes up replaces the host keys on its volumes, and a running one is left alone', async () => {
  const { deps } = await takeDown()
  await discardKeptHostKeys(deps)
  const find = (draft: object) => findKeptHostKeys(deps, undefined, { name: 'lab', ...draft } as Draft, false)
  expect(await find({})).toMatchObject({ bundle: { replacesHostKeys: true } })
  expect(await find({ running: {} })).toBeUndefined()
})

test.each([
  ['new', {}, true, 4],
  ['running', { running: {} }, false, 3],
  ["somebody else's", { owner: 'bob' }, false, 3],
])(
  'host keys count as newer than the last removal only if they are new: a %s cluster',
  async (_, draft, isNew, epoch) => {
    const { deps } = await takeDown()
    await recordHostKeys(deps, clientAt(4), { name: 'lab', ...draft } as Draft, [
      { ...inventoryOf([], 'gw'), stateVolumes: isNew ? [] : [{} as Volume] },
    ])
    const { clusters, gateways } = await loadCarryOver(deps)
    expect([clusters['lab']?.since.epoch, gateways['gw']]).toEqual([epoch, { since: { account: 'acc', epoch } }])
  },
)
