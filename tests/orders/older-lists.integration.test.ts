import type { ClientStore, OwnerClient } from '@muster/protocol/orders/client.ts'
import {
  proposeCloudTransfer,
  readCloudUsers,
  renewCloudUsers,
  shareCloud,
  takeOverCloud,
  unshareCloud,
} from '@muster/protocol/orders/cloud-users.ts'
import { admitGuests, readGuests, renewGuests, takeMachineOver } from '@muster/protocol/orders/guests.ts'
import { decodeLink } from '@muster/protocol/orders/link.ts'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type CoordinatorHere, startCoordinatorHere } from '../cli/harness/in-process-coordinator.ts'
import { addUnpairedMachine } from '../cli/harness/unpaired-machine.ts'
import { type Person, signUp } from '../running/account.ts'
import { openClientOf } from '../running/own.ts'
import { createMemoryStore } from './memory-store.ts'

let coordinator: CoordinatorHere
let alice: Person
let bob: Person
/** The store of each user's first client. */
let memories: ReadonlyMap<Person, ClientStore>
beforeAll(async () => {
  coordinator = await startCoordinatorHere()
  const people = []
  for (const login of ['alice', 'bob', 'carol']) people.push(await signUp(coordinator.url, login))
  memories = new Map(people.map((person) => [person, createMemoryStore()]))
  for (const person of people) await open(person)
  ;[alice, bob] = people as [Person, Person]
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
  for (const change of [
    shareCloud(again, cloud.id, 'bob', noLimits),
    unshareCloud(again, cloud.id, 'carol'),
    proposeCloudTransfer(again, cloud.id, 'carol'),
  ]) {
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

test('an older list does not restore a guest whose key was removed from a machine', async () => {
  const { store } = coordinator
  const client = await open(alice)
  await addUnpairedMachine({ url: coordinator.url, person: alice, client, to: 'bob' }, 'lab')
  const { id = '' } = (await alice.api.machines.list()).items.find(({ name }) => name === 'lab') ?? {}
  await alice.api.machines.shares.set(id, { with: 'carol', right: 'use' })
  await admitGuests(client, id, ({ login }) => login === 'carol')
  const backup = await store.read.machineAccess.of(id)
  await alice.api.machines.shares.end(id, 'bob')
  await admitGuests(client, id, () => false)

  // Restore his previous permission too.
  await alice.api.machines.shares.set(id, { with: 'bob', right: 'use' })
  if (backup !== undefined) await store.write((tx) => tx.machineAccess.set(backup))
  const shown = await readGuests(client, id)
  expect([shown.staleReason, shown.guests, shown.void.map(({ login }) => login)]).toEqual([
    'older',
    [],
    ['bob', 'carol'],
  ])
  await expect(admitGuests(client, id, () => true)).rejects.toMatchObject({ code: 'refused' })
  await renewGuests(client, id, ({ login }) => login === 'carol')
  const { staleReason, users } = await readGuests(client, id)
  expect([staleReason, users.map(({ login, admitted }) => [login, admitted.length])]).toEqual([
    undefined,
    [
      ['bob', 0],
      ['carol', 1],
    ],
  ])
  expect((await store.read.machineAccess.of(id))?.list.version).toBe(4)
})

test("a resource that is transferred back starts with a new list, which all of the owner's clients accept", async () => {
  const [laptop, his] = [await open(alice), await open(bob)]
  const phone = await openClientOf(alice.api, 'phone')
  await laptop.admit(decodeLink(phone.link()))
  for (const client of [phone, laptop]) await client.synchronize()
  const { cloud } = await alice.api.clouds.create({ name: 'lent' })
  await shareCloud(laptop, cloud.id, 'carol', noLimits)
  await readCloudUsers(phone, cloud.id)
  await proposeCloudTransfer(laptop, cloud.id, 'bob')
  await takeOverCloud(his, cloud.id)
  await proposeCloudTransfer(his, cloud.id, 'alice')
  await takeOverCloud(laptop, cloud.id)
  for (const client of [laptop, phone]) {
    expect(await readCloudUsers(client, cloud.id)).toMatchObject({ staleReason: undefined, users: [], void: [] })
  }

  await addUnpairedMachine({ url: coordinator.url, person: bob, client: his, to: 'alice' }, 'back')
  const { id = '' } = (await bob.api.machines.list()).items.find(({ name }) => name === 'back') ?? {}
  // Stored while she was the owner.
  for (const client of [laptop, phone]) await client.rememberList(id, { version: 5, digest: 'of then' })
  await takeMachineOver(laptop, id)
  for (const client of [laptop, phone]) {
    expect(await readGuests(client, id)).toMatchObject({ staleReason: undefined, position: { next: 7 } })
  }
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
