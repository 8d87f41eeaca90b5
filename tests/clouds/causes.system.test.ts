import { expect, test } from 'vitest'
import { startCoordinator } from '../running/coordinator.ts'
import { until } from '../until.ts'
import { createCloudHere } from './cloud-agent.ts'
import { createPersonAtTerminal } from './person-at-terminal.ts'

const LONG = { timeout: 180_000, interval: 500 }

const DEFINITION = `apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
services:
  - { name: head, type: fixed }
  - { name: worker, type: scalable, min: 0, max: 5, context: ./worker.context }
clouds: [{ agent: here }]
`

/** These machines have no shell for a script, so the step that fails writes a file where a directory is. */
const CONTEXT = '#cloud-config\nwrite_files: [{ path: /var/lib, content: hello }]\n'

test('a failed step is named once, the coordinator cannot read its output, and both outlive the worker', async () => {
  await using stack = new AsyncDisposableStack()
  const coordinator = await startCoordinator()
  stack.defer(() => coordinator.stop())
  const { api, cli, muster } = await createPersonAtTerminal(stack, coordinator.url, 'ann')
  const cloud = stack.use(await createCloudHere(['list_every_seconds = 2']))
  await cloud.enroll(coordinator.url, (await muster('cloud', 'add', 'here')).trim())
  cloud.start()
  const cloudId = (await api.clouds.list()).items[0]?.id ?? ''
  await until('the catalog', () => api.clouds.catalog(cloudId).catch(() => undefined))
  cli.file('worker.context', CONTEXT)
  await muster('up', cli.file('lab.yaml', DEFINITION), '--yes', '--no-wait')
  await muster('cluster', 'scale', 'lab', 'worker=1', '--yes', '--no-wait')
  const id = (await api.clusters.list()).items[0]?.id ?? ''
  const [cause, output] = ['context worker.context failed at /var/lib', 'directory']

  const readDeployment = () => api.clusters.deployment(id)
  await expect.poll(async () => (await readDeployment()).status.reason, LONG).toContain('workers cannot work')
  const screen = await muster('status', 'lab')
  expect(screen.split(cause), screen).toHaveLength(2)
  expect(screen).toMatch(new RegExp(`^ +\\| .*${output}`, 'm'))
  expect(JSON.stringify([await readDeployment(), await api.clusters.log(id, { after: 0 })])).not.toContain(output)

  await muster('cluster', 'scale', 'lab', 'worker=0', '--yes', '--no-wait')
  await expect.poll(async () => (await readDeployment()).status.machines, LONG).toHaveLength(1)
  expect(await muster('cluster', 'events', 'lab')).toContain(cause)
  expect(await muster('machine', 'console', 'lab/worker-here-0')).toContain(output)
})
