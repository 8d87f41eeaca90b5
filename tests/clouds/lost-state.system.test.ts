import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { startCoordinator } from '../running/coordinator.ts'
import { until } from '../until.ts'
import { createCloudHere } from './cloud-agent.ts'
import { createPersonAtTerminal } from './person-at-terminal.ts'

const DEFINITION = `apiVersion: muster/v1
kind: Cluster
metadata: { name: farm }
services: [{ name: worker, type: scalable, min: 2, max: 3 }]
clouds: [{ agent: here }]
`
const LONG = { timeoutMs: 300_000, everyMs: 500 }

test('an agent that has also lost its key keeps the machines that no longer recognize it, until they are replaced', async () => {
  await using stack = new AsyncDisposableStack()
  const coordinator = await startCoordinator()
  stack.defer(() => coordinator.stop())
  const { api, cli, muster } = await createPersonAtTerminal(stack, coordinator.url)
  const cloud = stack.use(await createCloudHere(['silent_seconds = 30']))
  await cloud.enroll(coordinator.url, (await muster('cloud', 'add', 'here')).trim())
  const hasCatalog = () =>
    until('the offer of the cloud', async () => {
      const cloudId = (await api.clouds.list()).items[0]?.id ?? ''
      return await api.clouds.catalog(cloudId).catch(() => undefined)
    })
  const agent = cloud.start()
  await hasCatalog()
  const file = cli.file('farm.yaml', DEFINITION)
  await muster('up', file, '--yes')
  const before = await cloud.processes()

  await agent.stop()
  rmSync(join(cloud.folder, 'state'), { recursive: true })
  const token = (await muster('cloud', 'token', 'here', '--yes', '--password-stdin')).trim()
  const enrolled = await cloud.enroll(coordinator.url, token)
  expect(enrolled.code, enrolled.stderr).toBe(0)
  cloud.start()
  await hasCatalog()
  await muster('up', file, '--yes', '--no-wait', '--trust', 'here')
  const areAdopted = async () => (await muster('cluster', 'events', 'farm')).match(/adopted back/g)?.length === 2
  await until('the machines to be adopted', async () => (await areAdopted()) || undefined)
  expect(await cloud.processes()).toEqual(before)
  for (const slot of before.keys()) await muster('machine', 'replace', `farm/worker-here-${slot}`, '--yes')
  await until(
    'two new machines, and none of the old ones',
    async () => {
      const now = await cloud.processes()
      return (now.length === 2 && now.every((pid) => !before.includes(pid))) || undefined
    },
    LONG,
  )
  const isWorking = async () => (await muster('status', 'farm')).match(/^worker-here-\d +here +ready/gm)?.length === 2
  await until('them to work', async () => (await isWorking()) || undefined, LONG)
  await muster('down', 'farm', '--yes')
  expect(await cloud.processes()).toEqual([])
}, 900_000)
