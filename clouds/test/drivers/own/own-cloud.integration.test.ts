import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Secret } from '@muster/protocol/secret.ts'
import type { HostCondition } from '@muster/protocol/wire/hosts/hosting.ts'
import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, onTestFinished, test } from 'vitest'
import type { CreateRequest } from '../../../src/cloud/cloud.ts'
import { openOwnCloud } from '../../../src/drivers/own/own-cloud.ts'

const [NAME, OTHER] = ['muster-abcdefghijklmnopqrst', 'muster-tsrqponmlkjihgfedcba']
const { signal } = new AbortController()

function conditionWith(names: readonly string[] = [], state: HostCondition['state'] = 'online'): HostCondition {
  return { state, takenUids: [], instances: names.map((name) => ({ name, agent: 'me', boot: 0, state: 'running' })) }
}

function requestFor(name: string, host: string): CreateRequest {
  const unused = { isPublic: false, isSpot: false, reservation: undefined, reserve: async () => undefined }
  return {
    ...unused,
    tags: { name, agent: 'me' },
    flavor: 'whole',
    image: 'debian-13',
    userData: new Secret('join-token'),
    host,
  }
}

/** A cloud in which the host `ws1` runs the instance `NAME`. */
async function openRunningCloud() {
  const folder = mkdtempSync(join(tmpdir(), 'muster-own-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const clock = createVirtualClock()
  const cloud = await openOwnCloud(folder, clock)
  await cloud.hosts.accept('ws1', 'boot', conditionWith())
  await cloud.create(requestFor(NAME, 'ws1'), signal)
  await cloud.hosts.accept('ws1', 'boot', conditionWith([NAME]))
  const goSilent = async () => {
    await clock.advance(30_000)
    await cloud.hosts.sweep(() => true)
  }
  return { cloud, clock, goSilent, table: join(folder, 'hosts.json'), reopen: () => openOwnCloud(folder, clock) }
}

test('a host gets one instance, and only while it is online', async () => {
  const { cloud } = await openRunningCloud()
  await cloud.hosts.accept('ws2', 'boot', conditionWith([], 'paused'))
  for (const host of ['ws1', 'ws2', 'unknown'])
    await expect(cloud.create(requestFor(OTHER, host), signal)).rejects.toMatchObject({ code: 'unavailable' })
  expect(await cloud.create(requestFor(NAME, 'ws1'), signal)).toBe(NAME)
  expect(await cloud.list(signal)).toMatchObject([{ id: NAME, state: 'running' }])
})

test('the join token goes to one host, and is forgotten once the instance exists', async () => {
  const { cloud, table, reopen } = await openRunningCloud()
  expect(readFileSync(table, 'utf8')).not.toContain('join-token')
  await cloud.hosts.accept('ws2', 'boot', conditionWith())
  await cloud.create(requestFor(OTHER, 'ws2'), signal)
  const { hosts } = await reopen()
  expect(hosts.targetOf('ws2').instances).toMatchObject([{ name: OTHER, userData: 'join-token' }])
  expect(JSON.stringify(hosts.targetOf('ws1'))).not.toContain('join-token')
})

test("a host cannot claim another's instance", async () => {
  const { cloud } = await openRunningCloud()
  await cloud.hosts.accept('ws2', 'boot', conditionWith([NAME]))
  expect(cloud.hosts.targetOf('ws2').instances).toEqual([])
  expect(await cloud.list(signal)).toHaveLength(1)
})

test('a copy of a disk is ignored until the original is silent', async () => {
  const { cloud, goSilent } = await openRunningCloud()
  expect(await cloud.hosts.accept('ws1', 'copy', conditionWith())).toBe(false)
  expect(await cloud.get(NAME, signal)).toMatchObject({ state: 'running' })
  await goSilent()
  expect(await cloud.hosts.accept('ws1', 'copy', conditionWith())).toBe(true)
})

test('a deletion is complete when the host has wiped the instance', async () => {
  const { cloud } = await openRunningCloud()
  await cloud.delete(NAME, signal)
  await cloud.hosts.accept('ws1', 'boot', conditionWith([NAME]))
  expect(await cloud.get(NAME, signal)).toMatchObject({ state: 'ending' })
  expect(cloud.hosts.get('ws1')?.isFree).toBe(false)
  await cloud.hosts.accept('ws1', 'boot', conditionWith())
  expect(await cloud.get(NAME, signal)).toBeUndefined()
  expect(cloud.hosts.targetOf('ws1')).toEqual({ instances: [], deleted: [] })
})

test('an offline host delays no deletion, and learns of it however late it returns', async () => {
  const { cloud, clock, goSilent, reopen } = await openRunningCloud()
  await goSilent()
  expect(await cloud.get(NAME, signal)).toMatchObject({ state: 'unknown' })
  await cloud.delete(NAME, signal)
  expect(await cloud.get(NAME, signal)).toBeUndefined()
  await clock.advance(365 * 86_400_000)
  await cloud.hosts.sweep(() => false)
  const { hosts } = await reopen()
  await hosts.accept('ws1', 'next boot', conditionWith([NAME]))
  expect(hosts.targetOf('ws1')).toEqual({ instances: [], deleted: [NAME] })
})

test('a lost table is rebuilt from the reports, and nothing counts as gone meanwhile', async () => {
  const { table, reopen } = await openRunningCloud()
  rmSync(table)
  const cloud = await reopen()
  await expect(cloud.get(NAME, signal)).rejects.toMatchObject({ code: 'unavailable' })
  await cloud.hosts.accept('ws1', 'boot', conditionWith([NAME]))
  expect(await cloud.get(NAME, signal)).toMatchObject({ state: 'running', tags: { name: NAME, agent: 'me' } })
  expect(cloud.hosts.targetOf('ws1').deleted).toEqual([])
})

test('a paused host stays paused while it is switched off', async () => {
  const { cloud, goSilent } = await openRunningCloud()
  await cloud.hosts.accept('ws1', 'boot', conditionWith([], 'paused'))
  await goSilent()
  expect(cloud.hosts.get('ws1')?.state).toBe('paused')
})

test('a host keeps its join token, and gets no second instance, until it reports the first', async () => {
  const { cloud } = await openRunningCloud()
  await cloud.hosts.accept('ws2', 'boot', conditionWith())
  expect(cloud.hosts.get('ws2')?.isFree).toBe(true)
  await cloud.create(requestFor(OTHER, 'ws2'), signal)
  await cloud.hosts.accept('ws2', 'boot', conditionWith())
  expect(cloud.hosts.targetOf('ws2').instances).toMatchObject([{ userData: 'join-token' }])
  expect(cloud.hosts.get('ws2')?.isFree).toBe(false)
})

test('only an instance that its host reports as outdated is replaced', async () => {
  const { cloud } = await openRunningCloud()
  const isOutdatedAfter = async (outdated: string) => {
    const condition = conditionWith([NAME, OTHER])
    const instances = condition.instances.map((one) => ({ ...one, isOutdated: one.name === outdated }))
    await cloud.hosts.accept('ws1', 'boot', { ...condition, instances })
    return cloud.hosts.get('ws1')?.instances.find(({ name }) => name === NAME)?.isOutdated
  }
  expect([await isOutdatedAfter(OTHER), await isOutdatedAfter(NAME)]).toEqual([false, true])
})

test('a host stays online while it reports', async () => {
  const { cloud, clock } = await openRunningCloud()
  const { since } = cloud.hosts.get('ws1') ?? {}
  await clock.advance(1000)
  await cloud.hosts.accept('ws1', 'boot', conditionWith([NAME]))
  await cloud.hosts.sweep(() => true)
  expect(cloud.hosts.get('ws1')).toMatchObject({ state: 'online', since })
})

test('a silent host is forgotten only if it is not listed and has no instance', async () => {
  const { cloud, clock } = await openRunningCloud()
  for (const host of ['listed', 'removed']) await cloud.hosts.accept(host, 'boot', conditionWith())
  await clock.advance(30_000)
  await cloud.hosts.sweep((key) => key === 'listed')
  expect(['ws1', 'listed', 'removed'].map((key) => cloud.hosts.get(key)?.state)).toEqual([
    'offline',
    'offline',
    undefined,
  ])
})

test('an unknown instance counts as gone once all hosts have had time to report', async () => {
  const { clock, table, reopen } = await openRunningCloud()
  rmSync(table)
  const cloud = await reopen()
  await clock.advance(120_000)
  expect(await cloud.get(NAME, signal)).toBeUndefined()
})

test("a host cannot forge the console of another's instance", async () => {
  const { cloud } = await openRunningCloud()
  const reading = cloud.console(NAME, signal)
  for (const host of ['ws2', 'ws1']) {
    const condition = conditionWith([NAME])
    const instances = condition.instances.map((one) => ({ ...one, console: `from ${host}` }))
    await cloud.hosts.accept(host, 'boot', { ...condition, instances })
  }
  expect(await reading).toBe('from ws1')
})
