import type { ClientStore, OwnerClient } from '@muster/protocol/orders/client.ts'
import { readCloudUsers, renewCloudUsers, shareCloud, unshareCloud } from '@muster/protocol/orders/cloud-users.ts'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type CoordinatorHere, startCoordinatorHere } from '../cli/harness/in-process-coordinator.ts'
import { type Person, signUp } from '../running/account.ts'
import { openClientOf } from '../running/own.ts'
import { createMemoryStore } from './memory-store.ts'

let coordinator: CoordinatorHere
let alice: Person
/** The store of each user's first client. */
let memories: ReadonlyMap<Person, ClientStore>
beforeAll(async () => {
  coordinator = await startCoordinatorHere()
  const people = []
  for (const login of ['alice', 'bob', 'carol']) people.push(await signUp(coordinator.url, login))
  memories = new Map(people.map((person) => [person, createMemoryStore()]))
  for (const person of people) await open(person)
  alice = people[0] as Person
})
afterAll(() => coordinator.stop())

/** Opens a user's laptop client, as after a restart. */
async function open(person: Person): Promise<OwnerClient> {
  const client = await openClientOf(person.api, 'laptop', memories.get(person))
  await client.synchronize()
  return client
}

const noLimits = () => ({})
const accountsOf = (users: readonly { readonly account: string }[]) => users.map(({ account }) => account)

test('an older list does not restore a user removed from a cloud, unless the owner confirms', async () => {
  const { store } = coordinator
  const client = await open(alice)
  const { cloud } = await alice.api.clouds.create({ name: 'north' })
  await shareCloud(client, cloud.id, 'bob', noLimits)
  await shareCloud(client, cloud.id, 'carol', noLimits)
  const backup = await store.read.cloudAccess.of(cloud.id)
  await unshareCloud(client, cloud.id, 'bob')
  expect(await readCloudUsers(client, cloud.id)).toMatchObject({
    staleReason: undefined,
    users: [{ account: 'carol' }],
  })

  if (backup !== undefined) await store.write((tx) => tx.cloudAccess.set(backup))
  const again = await open(alice)
  const shown = await readCloudUsers(again, cloud.id)
  expect([shown.staleReason, shown.users, accountsOf(shown.void)]).toEqual(['older', [], ['bob', 'carol']])
  for (const change of [shareCloud(again, cloud.id, 'bob', noLimits), unshareCloud(again, cloud.id, 'carol')]) {
    await expect(change).rejects.toMatchObject({ code: 'refused' })
  }
  expect(await store.read.cloudAccess.of(cloud.id)).toEqual(backup)

  await renewCloudUsers(again, cloud.id, ({ account }) => account !== 'bob')
  const renewed = await readCloudUsers(again, cloud.id)
  // Higher than version 3, which the agent may already have.
  expect([renewed.staleReason, renewed.version, accountsOf(renewed.users)]).toEqual([undefined, 4, ['carol']])
  await shareCloud(again, cloud.id, 'bob', noLimits)
  expect(await readCloudUsers(client, cloud.id)).toMatchObject({ staleReason: undefined, version: 5 })
})

test('an unapproved client shows the lists as they are, but neither stores nor signs them', async () => {
  const client = await open(alice)
  const { cloud } = await alice.api.clouds.create({ name: 'south' })
  await shareCloud(client, cloud.id, 'bob', noLimits)
  const fresh = await openClientOf(alice.api, 'tablet')
  expect(await fresh.synchronize()).toBe(false)
  expect(await readCloudUsers(fresh, cloud.id)).toMatchObject({ staleReason: undefined, users: [{ account: 'bob' }] })
  expect(await fresh.seenList(cloud.id)).toBeUndefined()
  await expect(shareCloud(fresh, cloud.id, 'carol', noLimits)).rejects.toMatchObject({ code: 'unknown-client' })
})
