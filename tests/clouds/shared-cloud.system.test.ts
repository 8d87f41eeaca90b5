import { expect, test } from 'vitest'
import { startCoordinator } from '../running/coordinator.ts'
import { until } from '../until.ts'
import { createCloudHere } from './cloud-agent.ts'
import { createPersonAtTerminal } from './person-at-terminal.ts'

const definition = (workers: number, cloud = '{ agent: desk, cloud: bob/here }') => `apiVersion: muster/v1
kind: Cluster
metadata: { name: farm }
services:
  - { name: worker, type: scalable, min: ${workers}, max: 5 }
clouds: [${cloud}]
`
const SETTINGS = ['prices = process 3600', 'currency = EUR']
const LIMITS = ['--machines', '2', '--money', '20000 EUR']

test("another user uses a cloud within the owner's limits, and neither can change the other's cluster", async () => {
  await using stack = new AsyncDisposableStack()
  const coordinator = await startCoordinator()
  stack.defer(() => coordinator.stop())
  const bob = await createPersonAtTerminal(stack, coordinator.url, 'bob')
  const alice = await createPersonAtTerminal(stack, coordinator.url, 'alice')
  const cloud = stack.use(await createCloudHere(SETTINGS))
  await cloud.enroll(coordinator.url, (await bob.muster('cloud', 'add', 'here')).trim())
  cloud.start()
  await until('the agent to answer', async () => (await bob.api.clouds.list()).items[0]?.report)
  await cloud.agent().stop()
  // It receives the change later.
  await bob.muster('share', 'cloud', 'here', 'alice', ...LIMITS)
  cloud.start()
  await until('the cloud to be open', async () => {
    const [found] = (await alice.api.clouds.list()).items
    return found === undefined ? undefined : await alice.api.clouds.catalog(found.id).catch(() => undefined)
  })

  const tooMany = await alice.attempt('up', '--dry-run', alice.cli.file('three.yaml', definition(3)))
  expect([tooMany.code, tooMany.stdout]).toEqual([1, expect.stringContaining('bob allows you 2 machines')])
  await alice.muster('up', alice.cli.file('two.yaml', definition(2)), '--yes')
  expect(cloud.roots()).toHaveLength(2)
  await until('bob to see what alice uses', async () => {
    const shown = await bob.muster('cloud', 'show', 'here')
    return /alice +2 machines, 20000\.00 EUR a month +2 machines, 2 CPUs/.test(shown) || undefined
  })

  await bob.muster('up', bob.cli.file('own.yaml', definition(1, '{ agent: here }')), '--yes')
  expect(cloud.roots()).toHaveLength(3)
  const alicesId = (await alice.api.clusters.list()).items[0]?.id ?? ''
  // A machine is named after what its own definition calls the cloud.
  const workers = [
    [alice, 'worker-desk-0'],
    [bob, 'worker-here-0'],
  ] as const
  for (const [person, worker] of workers)
    expect(await person.muster('machine', 'console', `farm/${worker}`)).not.toBe('')
  const foreign = await bob.attempt('cluster', 'scale', alicesId, 'worker=0')
  expect(foreign.stderr).toContain('not-found')
  await bob.muster('cluster', 'scale', 'farm', 'worker=2')
  expect(cloud.roots()).toHaveLength(4)

  await cloud.agent().stop()
  await bob.muster('unshare', 'cloud', 'here', 'alice')
  cloud.start()
  const isRevoked = async () => (await bob.muster('share', 'cloud', 'here')).includes('Only you can use here.')
  await until(
    "alice's workers to be deleted",
    async () => (cloud.roots().length === 2 && (await isRevoked())) || undefined,
    { timeoutMs: 120_000 },
  )
  expect((await alice.attempt('cluster', 'scale', 'farm', 'worker=1')).code).not.toBe(0)

  await coordinator.kill()
  expect((await cloud.command('end', 'bob/farm')).code).toBe(0)
  await until('no machine to be left', () => cloud.roots().length === 0 || undefined, { timeoutMs: 120_000 })
}, 300_000)
