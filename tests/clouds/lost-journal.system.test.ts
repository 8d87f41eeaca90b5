import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { startCoordinator } from '../running/coordinator.ts'
import { until } from '../until.ts'
import { createCloudHere } from './cloud-agent.ts'
import { createPersonAtTerminal } from './person-at-terminal.ts'

const DEFINITION = `apiVersion: muster/v1
kind: Cluster
metadata: { name: farm }
services:
  - { name: head, type: fixed }
  - { name: worker, type: scalable, min: 2, max: 5, dependsOn: [head] }
clouds: [{ agent: here }]
`

test('an agent that has lost its journal keeps its machines', async () => {
  await using stack = new AsyncDisposableStack()
  const coordinator = await startCoordinator()
  stack.defer(() => coordinator.stop())
  const { api, cli, muster } = await createPersonAtTerminal(stack, coordinator.url)
  const cloud = stack.use(await createCloudHere())
  await cloud.enroll(coordinator.url, (await muster('cloud', 'add', 'here')).trim())
  const agent = cloud.start()
  await until('the offer of the cloud', async () => {
    const cloudId = (await api.clouds.list()).items[0]?.id ?? ''
    return await api.clouds.catalog(cloudId).catch(() => undefined)
  })
  await muster('up', cli.file('farm.yaml', DEFINITION), '--yes')
  const before = await cloud.processes()
  expect(before).toHaveLength(3)

  await agent.stop()
  const state = join(cloud.folder, 'state')
  const journals = readdirSync(state, { recursive: true, encoding: 'utf8' }).filter((name) => /journal\.db/.test(name))
  expect(journals).not.toEqual([])
  for (const name of journals) rmSync(join(state, name))
  cloud.start()
  await until('the agent to know its machines again', async () => {
    const { code, stdout } = await cloud.command('instances', '--json')
    if (code !== 0) return undefined
    const { machines } = JSON.parse(stdout) as { machines: { kind: string; phase: string }[] }
    return (machines.length === 3 && machines.every((one) => one.kind === 'own' && one.phase === 'joined')) || undefined
  })
  // The page already showed them as ready, so only the events prove that the agent has reported since.
  await until('their owner to read that they were found again', async () => {
    const found = (await muster('cluster', 'events', 'farm')).match(/adopted back into the cluster/g) ?? []
    return found.length === 3 || undefined
  })
  const isReady = async () => /^worker-here-1 +here +ready/m.test(await muster('status', 'farm'))
  await until('a worker to report to the agent again', async () => (await isReady()) || undefined)
  expect(await cloud.processes()).toEqual(before)
  await muster('machine', 'drain', 'farm/worker-here-1', '--wait')
  await muster('down', 'farm', '--yes', '--delete-data')
  expect([cloud.roots(), await cloud.processes()]).toEqual([[], []])
}, 600_000)
