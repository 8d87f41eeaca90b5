import { expect, test } from 'vitest'
import { startCoordinator } from '../running/coordinator.ts'
import { until } from '../until.ts'
import { createCloudHere } from './cloud-agent.ts'
import { createPersonAtTerminal } from './person-at-terminal.ts'

const DEFINITION = `apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
services:
  - { name: head, type: fixed }
  - { name: worker, type: scalable, min: 1, max: 5 }
clouds: [{ agent: here, cloud: bob/here }]
`

test("a cloud's owner sees a guest's machines, stops their spending by revoking access, and deletes their data only on purpose", async () => {
  await using stack = new AsyncDisposableStack()
  const coordinator = await startCoordinator()
  stack.defer(() => coordinator.stop())
  const bob = await createPersonAtTerminal(stack, coordinator.url, 'bob')
  const alice = await createPersonAtTerminal(stack, coordinator.url, 'alice')
  const cloud = stack.use(await createCloudHere())
  await cloud.enroll(coordinator.url, (await bob.muster('cloud', 'add', 'here')).trim())
  cloud.start()
  const [{ id: cloudId } = { id: '' }] = (await bob.api.clouds.list()).items
  await until('the catalog', () => bob.api.clouds.catalog(cloudId).catch(() => undefined))
  const file = alice.cli.file('lab.yaml', DEFINITION)
  const share = async (money: string) => {
    const shared = await bob.attempt('share', 'cloud', 'here', 'alice', '--machines', '2', '--money', money)
    await until('the new limits', async () => {
      const [user] = (await alice.api.clouds.list()).items[0]?.report?.users ?? []
      return (user !== undefined && (user.allowance.moneyPerMonth === undefined) === (money === 'none')) || undefined
    })
    return shared
  }

  expect((await share('10 EUR')).stderr).toContain('This cloud has no prices in EUR')
  const unpriced = await alice.attempt('up', '--dry-run', file)
  expect([unpriced.code, unpriced.stdout]).toEqual([
    1,
    expect.stringContaining('the price of process in EUR is unknown'),
  ])
  await share('none')
  const tooMany = await alice.attempt(
    'up',
    '--dry-run',
    alice.cli.file('more.yaml', DEFINITION.replace('min: 1', 'min: 2')),
  )
  expect([tooMany.code, tooMany.stdout]).toEqual([1, expect.stringContaining('bob allows you 2 machines')])
  await alice.muster('up', file, '--yes')
  expect(await alice.muster('machine', 'console', 'lab/worker-here-0')).not.toBe('')
  const [{ id: clusterId } = { id: '' }] = (await alice.api.clusters.list()).items
  expect((await bob.attempt('cluster', 'scale', clusterId, 'worker=0')).stderr).toContain('not-found')
  expect(await bob.muster('machine', 'list', '--cloud', 'here')).toMatch(
    /alice\/lab\/head-0 +ready +process +yes.*\nalice\/lab\/worker-here-0 +ready/,
  )
  expect((await alice.attempt('machine', 'list', '--cloud', 'bob/here')).stderr).toContain('You do not own bob/here')

  expect((await cloud.command('instances')).stdout).toMatch(/head-0 +ready for /)

  await bob.muster('machine', 'stop', '--cloud', 'here', 'alice/lab/head-0', '--yes')
  expect([cloud.roots().length, (await cloud.processes()).length]).toEqual([2, 1])
  await bob.muster('machine', 'start', '--cloud', 'here', '--user', 'alice')
  expect(await cloud.processes()).toHaveLength(2)

  // The agent receives the change later.
  await cloud.agent().stop()
  await bob.muster('unshare', 'cloud', 'here', 'alice')
  cloud.start()
  await until(
    'only a stopped head',
    async () => (cloud.roots().length === 1 && (await cloud.processes()).length === 0) || undefined,
    { timeoutMs: 120_000 },
  )
  await until(
    'a former guest',
    async () => /alice .*access revoked/.test(await bob.muster('cloud', 'show', 'here')) || undefined,
  )

  for (const unconfirmed of [
    await bob.attempt('machine', 'delete', '--cloud', 'here', '--user', 'alice', '--yes'),
    await cloud.command('machines', 'terminate', '--user', 'alice'),
  ]) {
    expect([unconfirmed.code, unconfirmed.stderr]).toEqual([1, expect.stringContaining('--delete-data')])
  }
  expect((await cloud.command('machines')).stdout).toContain('(beyond its allowance)')
  await bob.muster('machine', 'delete', '--cloud', 'here', 'lab/head-0', '--yes', '--delete-data')
  expect(cloud.roots()).toEqual([])
  await until('alice to be notified', async () => {
    const log = await alice.muster('cluster', 'events', 'lab')
    return (log.includes('has revoked your access') && log.includes("the cloud's owner deleted it")) || undefined
  })
  expect([await bob.muster('machine', 'list', '--cloud', 'here'), cloud.roots()]).toEqual(['No machines.\n', []])
}, 600_000)
