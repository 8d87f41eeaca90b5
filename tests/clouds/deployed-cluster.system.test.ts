import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { runMuster } from '../program.ts'
import { startCoordinator } from '../running/coordinator.ts'
import { until } from '../until.ts'
import { createCloudHere } from './cloud-agent.ts'
import { createPersonAtTerminal } from './person-at-terminal.ts'

const DEFINITION = `apiVersion: muster/v1
kind: Cluster
metadata: { name: farm }
services:
  - { name: head, type: fixed, context: head }
  - name: worker
    type: scalable
    max: 5
    context: worker
    dependsOn: [head]
    # "scale" waits until the workers have passed this.
    provides: [{ name: app, port: 8080, probe: { type: command, command: ['true'] } }]
clouds: [{ agent: here }]
`
const contextOf = (name: string) => `[cernvm]\nenvironment=MADE_FOR=${name},POOL={{cluster.secret.pool}}\n`

test('a cluster scales up, survives an agent crash, a coordinator outage and a lost journal, drains, scales down and leaves nothing behind', async () => {
  await using stack = new AsyncDisposableStack()
  const coordinator = await startCoordinator()
  stack.defer(() => coordinator.stop())
  const { api, cli, muster } = await createPersonAtTerminal(stack, coordinator.url)
  for (const name of ['head', 'worker']) {
    await api.contexts.create({ name, description: '', note: '', format: 'plain', body: contextOf(name) })
  }

  const cloud = stack.use(await createCloudHere())
  const enrolled = await cloud.enroll(coordinator.url, (await muster('cloud', 'add', 'here')).trim())
  expect(enrolled.stdout, enrolled.stderr).toContain('This agent is now enrolled for cloud here')
  const checked = await cloud.command('doctor')
  expect(checked.code, checked.stdout + checked.stderr).toBe(0)
  const first = cloud.start()
  await until('the offer of the cloud', async () => {
    const cloudId = (await api.clouds.list()).items[0]?.id ?? ''
    return await api.clouds.catalog(cloudId).catch(() => undefined)
  })

  await muster('up', cli.file('farm.yaml', DEFINITION), '--yes')
  await muster('cluster', 'scale', 'farm', 'worker=2')
  const contexts = () => cloud.roots().map((root) => environmentOf(root))
  await until(
    'three machines with their contexts',
    () => (contexts().every((one) => one !== '') && contexts().length === 3) || undefined,
  )
  expect(
    contexts()
      .map((one) => /MADE_FOR='?(\w+)/.exec(one)?.[1])
      .toSorted(),
  ).toEqual(['head', 'worker', 'worker'])
  const secrets = new Set(contexts().map((one) => /POOL='?([0-9a-f]{64})/.exec(one)?.[1]))
  expect([secrets.size, secrets.has(undefined)]).toEqual([1, false])

  const { id } = (await api.clusters.list()).items[0] ?? { id: '' }
  await until('the head in the mesh', async () =>
    (await api.clusters.mesh(id)).members.find(({ service }) => service === 'head'),
  )

  const before = await cloud.processes()
  expect(before).toHaveLength(3)
  await first.stop('SIGKILL')
  await coordinator.kill()
  cloud.start()
  await until('the agent to know its machines again', async () => {
    const { code, stdout } = await cloud.command('instances', '--json')
    if (code !== 0) return undefined
    const { machines } = JSON.parse(stdout) as { machines: { kind: string; phase: string }[] }
    return (machines.length === 3 && machines.every((one) => one.kind === 'own' && one.phase === 'joined')) || undefined
  })
  expect(await cloud.processes()).toEqual(before)

  await coordinator.start()

  // The journal has the deployment too, so only the coordinator can make up for its loss.
  await cloud.agent().stop()
  const state = join(cloud.folder, 'state')
  const journals = readdirSync(state, { recursive: true, encoding: 'utf8' }).filter((name) => /journal\.db/.test(name))
  expect(journals).not.toEqual([])
  for (const name of journals) rmSync(join(state, name))
  cloud.start()
  // The status already showed them as ready, so only the events prove that the agent has reported since.
  await until('their owner to read that they were found again', async () => {
    const found = (await muster('cluster', 'events', 'farm')).match(/adopted back into the cluster/g) ?? []
    return found.length === 3 || undefined
  })
  const isReady = async () => /^worker-here-0 +here +ready/m.test(await muster('status', 'farm'))
  await until('a worker to report to the agent again', async () => (await isReady()) || undefined)
  expect(await muster('machine', 'console', 'farm/worker-here-0')).toMatch(/\S/)
  expect(await muster('machine', 'drain', 'farm/worker-here-0', '--wait')).toBe('worker-here-0 is drained.\n')
  expect(await cloud.processes()).toEqual(before)
  // Without the drain, the highest slot would be removed.
  await muster('cluster', 'scale', 'farm', 'worker=1')
  await until('one worker to go', () => cloud.roots().length === 2 || undefined)
  expect(await muster('status', 'farm')).toMatch(/^worker-here-1 +here +ready/m)

  // Without a queue, a worker that requests a move is replaced in its own cloud.
  const requester = cloud.roots().find((root) => environmentOf(root).includes('worker')) ?? ''
  const move = () => runMuster('muster-agent', ['move', '--root', requester, '--reason', 'disk errors'])
  await until('the worker to request a move', async () => (await move()).code === 0 || undefined)
  const isReplaced = () => (cloud.roots().length === 2 && !cloud.roots().includes(requester)) || undefined
  await until('another machine in its place', isReplaced)
  expect(await muster('cluster', 'events', 'farm')).toContain('requested a move ("disk errors")')
  await muster('cluster', 'scale', 'farm', 'worker=0')
  await until('the head alone', () => cloud.roots().length === 1 || undefined)

  const thesis = join(cloud.roots()[0] ?? '', 'thesis.tex')
  writeFileSync(thesis, 'four years of work')
  await muster('machine', 'stop', 'farm/head-0')
  await until('the head to stop', async () => (await cloud.processes()).length === 0 || undefined)
  await muster('machine', 'start', 'farm/head-0')
  await until('the head to run again', async () => (await cloud.processes())[0])
  expect(readFileSync(thesis, 'utf8')).toBe('four years of work')

  await muster('down', 'farm', '--yes', '--delete-data')
  expect([cloud.roots(), await cloud.processes()]).toEqual([[], []])
  expect(JSON.parse((await cloud.command('instances', '--json')).stdout)).toEqual({ machines: [] })
}, 600_000)

/** Returns the environment file that a machine's context wrote, or an empty string if there is none yet. */
function environmentOf(root: string): string {
  try {
    return readFileSync(join(root, 'etc/cernvm/environment.conf'), 'utf8')
  } catch {
    return ''
  }
}
