// @module-tag slow

import { removeClient, reviewRemoval } from '@muster/clusters/deploy/sync-clusters.ts'
import { readCloudUsers, shareCloud, unshareCloud } from '@muster/protocol/orders/cloud-users.ts'
import { decodeLink } from '@muster/protocol/orders/link.ts'
import { ALL_SCOPES } from '@muster/protocol/wire/accounts/accounts.ts'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { createCommandLine } from '../cli/harness/command-line.ts'
import { type CoordinatorHere, startCoordinatorHere } from '../cli/harness/in-process-coordinator.ts'
import { createCloudHere } from '../clouds/cloud-agent.ts'
import { type Person, signUp } from '../running/account.ts'
import { openClientOf } from '../running/own.ts'
import { until } from '../until.ts'

/* What becomes of the access lists that a client has signed when it is removed. */

const stack = new AsyncDisposableStack()
let coordinator: CoordinatorHere
let mallory: string
beforeAll(async () => {
  coordinator = await startCoordinatorHere()
  stack.defer(() => coordinator.stop())
  await (await openClientOf((await signUp(coordinator.url, 'bob')).api)).synchronize()
  mallory = (await openClientOf((await signUp(coordinator.url, 'mallory')).api)).accountId
})
afterAll(() => stack.disposeAsync())

/** A new CLI that is signed in as this person. */
async function deviceOf({ api }: Person) {
  const cli = stack.use(createCommandLine(coordinator.url))
  const { token } = await api.accounts.createToken({ name: 'cli', scopes: [...ALL_SCOPES], expiresInDays: 1 })
  const run = (args: readonly string[], stdin = '') => cli.run(args, { env: { MUSTER_TOKEN: token }, stdin })
  const json = async (args: readonly string[], stdin = '') => {
    const ended = await run([...args, '--json'], stdin)
    expect(ended.code, ended.stderr).toBe(0)
    return JSON.parse(ended.stdout)
  }
  return { cli, run, json }
}

/** An owner with a laptop, and a phone that has shared her cloud with Bob. */
async function createOwner(login: string) {
  const person = await signUp(coordinator.url, login)
  const [laptop, phone] = [await openClientOf(person.api), await openClientOf(person.api, 'phone')]
  await laptop.synchronize()
  await laptop.admit(decodeLink(phone.link()))
  await phone.synchronize()
  const { id } = (await person.api.clouds.create({ name: 'north' })).cloud
  await shareCloud(phone, id, 'bob', () => ({ machines: 2 }))
  const review = async () => (await reviewRemoval(laptop, phone.party.keys.signing, {})).accessLists
  const remove = async (approved: Awaited<ReturnType<typeof review>>) =>
    (await removeClient(laptop, phone.party.keys.signing, approved, { now: Date.now() })).accessLists
  return { person, laptop, phone, id, review, remove }
}

test('after a recovery, removing the lost device shows what it signed, and the agent keeps its guests', async () => {
  const alice = await signUp(coordinator.url, 'alice')
  const [lost, replacement] = [await deviceOf(alice), await deviceOf(alice)]
  const { key } = await lost.json(['device', 'export', '--new-key', 'recovery'])
  const cloud = stack.use(await createCloudHere())
  await cloud.enroll(coordinator.url, (await lost.run(['cloud', 'add', 'here'])).stdout.trim())
  cloud.start()
  const [{ id } = { id: '' }] = (await alice.api.clouds.list()).items
  await until('the catalog', () => alice.api.clouds.catalog(id).catch(() => undefined))
  await lost.json(['share', 'cloud', 'here', 'bob', '--machines', '2'])
  const { clients } = await lost.json(['device', 'list'])
  const lostKey = clients.find(({ isThis }: { isThis: boolean }) => isThis).signing
  await replacement.json(['device', 'import', '--recovery-key', '-'], key)

  // The lost client's change is signed again too, so it has to be named.
  const definition = `apiVersion: muster/v1
kind: Cluster
metadata: { name: farm }
services: [{ name: worker, type: scalable, min: 0, max: 1 }]
clouds: [{ agent: here }]
`
  await replacement.json(['up', replacement.cli.file('farm.yaml', definition), '--yes'])
  const [{ id: clusterId } = { id: '' }] = (await alice.api.clusters.list()).items
  await until('the agent to have the deployment', async () => {
    const { clouds } = await alice.api.clusters.deployment(clusterId)
    return clouds[0]?.revision
  })
  await lost.json(['cluster', 'pause', 'farm'])

  const remove = (...flags: readonly string[]) =>
    replacement.run(['device', 'remove', '--yes', ...flags, '--', lostKey])
  const removed = await remove()
  expect(removed.code, removed.stderr).toBe(0)
  expect(removed.stderr).toContain('cloud here: bob (2 machines).')
  expect(removed.stderr).toContain('made the latest change to farm')
  const report = await until('the agent to have the new list', async () => {
    const { report } = await alice.api.clouds.get(id)
    return report?.access === 2 ? report : undefined
  })
  expect(report.users).toMatchObject([{ account: 'bob', allowance: { machines: 2 } }])
  expect(await replacement.json(['share', 'cloud', 'here'])).not.toHaveProperty('staleReason')
}, 300_000)

test('a script that suspects a theft must choose whether the guests stay', async () => {
  const person = await signUp(coordinator.url, 'carol')
  const desktop = await deviceOf(person)
  await desktop.json(['device', 'list'])
  const phone = await openClientOf(person.api, 'phone')
  await desktop.json(['device', 'link', '--yes', `#client=${phone.link()}`])
  await phone.synchronize()
  const { id } = (await person.api.clouds.create({ name: 'north' })).cloud
  await shareCloud(phone, id, 'mallory', () => ({}))
  const remove = ['device', 'remove', 'phone', '--yes', '--rotate-secrets']
  expect(await desktop.run(remove)).toMatchObject({ code: 64, stderr: expect.stringContaining('mallory (no limit') })
  expect((await desktop.json([...remove, '--suspend-guests'])).accessLists).toMatchObject({
    updated: [],
    failed: [{ name: 'the access list of cloud north' }],
  })
  expect(await desktop.json(['share', 'cloud', 'north'])).toMatchObject({ staleReason: 'unknown-signer' })
})

test('a list that changes after the review is not signed, and does not block the removal', async () => {
  const { laptop, phone, id, review, remove } = await createOwner('erin')
  const lists = await review()
  await shareCloud(phone, id, 'mallory', () => ({}))
  expect(await remove(lists)).toMatchObject([{ isUpdated: false }])
  expect(await readCloudUsers(laptop, id)).toMatchObject({ staleReason: 'unknown-signer', users: [] })
})

test('an outdated list is not signed', async () => {
  const { laptop, phone, id, review, remove } = await createOwner('frank')
  const backup = await coordinator.store.read.cloudAccess.of(id)
  await unshareCloud(phone, id, 'bob')
  await readCloudUsers(laptop, id)
  if (backup !== undefined) await coordinator.store.write((tx) => tx.cloudAccess.set(backup))
  expect(await remove(await review())).toMatchObject([{ isUpdated: false }])
  expect(await coordinator.store.read.cloudAccess.of(id)).toEqual(backup)
})

test('the review exposes a stranger who is listed under a familiar name', async () => {
  const { person, phone, id, review } = await createOwner('grace')
  const users = [{ account: 'bob', id: mallory, allowance: {} }]
  const statement = phone.signAccess({ accountId: phone.accountId, cloudId: id, version: 2, users })
  await person.api.clouds.setAccess(id, { version: 2, statement })
  expect((await review())[0]?.grants).toEqual([expect.stringContaining(`unknown user ${mallory}`)])
})
