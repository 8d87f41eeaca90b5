import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { MembersMessage } from '@muster/vm-agent/control/messages.ts'
import { expect, test } from 'vitest'
import { runMuster } from '../program.ts'
import { until } from '../until.ts'
import type { CloudHere } from './cloud-agent.ts'
import { startTwoClouds } from './two-clouds.ts'

const DEFINITION = `apiVersion: muster/v1
kind: Cluster
metadata: { name: farm }
services: [{ name: worker, type: scalable, min: 2, max: 4 }]
clouds: [{ agent: north }]
`

const withQueue = (queue: string) => `apiVersion: muster/v1
kind: Cluster
metadata: { name: farm }
services:
  - { name: head, type: fixed, demand: { source: command, command: [/bin/cat, ${queue}] } }
  - { name: worker, type: scalable, min: 1, max: 1, drainSeconds: 600, dependsOn: [head] }
clouds: [{ agent: north, weight: 2 }, { agent: south, weight: 1 }]
`
/** Most polls start a process. */
const LONG = { timeoutMs: 180_000, everyMs: 1000 }

const move = (root: string, ...more: readonly string[]) => runMuster('muster-agent', ['move', '--root', root, ...more])

test('a cluster moves to another cloud: the old machines are deleted once the new ones work', async () => {
  await using stack = new AsyncDisposableStack()
  const { cli, muster, north, south } = await startTwoClouds(stack)
  const file = cli.file('farm.yaml', DEFINITION)
  await muster('up', file, '--yes')
  expect([north.roots().length, south.roots().length]).toEqual([2, 0])
  await muster('cluster', 'move', 'farm', '--from', 'north', '--to', 'south', '--yes', '--no-wait')
  const isGone = () => north.roots().length < 2 || undefined
  await until('the first old machine to go', isGone, { timeoutMs: 180_000 })
  expect(await south.processes()).toHaveLength(2)
  const isDone = () => (north.roots().length === 0 && south.roots().length === 2) || undefined
  await until('all machines to be in the other cloud', isDone, { timeoutMs: 180_000 })

  // Without a queue, a worker that requests a move is replaced in its own cloud.
  const [requester = ''] = south.roots()
  await until('the worker to ask', async () => (await move(requester)).code === 0 || undefined, LONG)
  const isReplaced = () => (south.roots().length === 2 && !south.roots().includes(requester)) || undefined
  await until('another machine in its place', isReplaced, LONG)
  await muster('down', 'farm', '--yes', '--delete-data')
}, 600_000)

test('a worker that requested a move is deleted once another cloud has its replacement, while the coordinator is down', async () => {
  await using stack = new AsyncDisposableStack()
  const { coordinator, cli, muster, north, south } = await startTwoClouds(stack)
  const queue = join(cli.folder, 'queue.json')
  const list = (...names: readonly string[]) =>
    writeFileSync(
      queue,
      JSON.stringify({ waiting: [], machines: names.map((name) => ({ name, slots: 1, usedSlots: 1 })) }),
    )
  list('worker-north-0')
  await muster('up', cli.file('farm.yaml', withQueue(queue)), '--yes')
  const statusOf = async (root: string) => (await runMuster('muster-agent', ['status', '--root', root])).stdout
  const head = await until('the head', () => rootOf(north, 'head'), LONG)
  const worker = await until('the worker', () => rootOf(north, 'worker'), LONG)
  await until('its assignment', async () => (await statusOf(worker)).includes('assigned:') || undefined, LONG)
  await coordinator.kill()

  expect((await move(head)).stderr).toContain('only workers can request a move')
  expect((await move(worker, '--cancel')).stdout).toContain('There is no request to withdraw.')
  expect((await move(worker, '--reason', 'disk errors')).stdout).toMatch(
    /Requested a move of this worker\..*cluster events farm/s,
  )
  await until('its replacement', () => south.roots().length === 1 || undefined, LONG)
  await until(
    'the worker to know',
    async () => (await statusOf(worker)).includes('replacement is starting') || undefined,
    LONG,
  )
  expect(JSON.parse((await move(worker, '--json')).stdout)).toMatchObject({
    ...{ cluster: 'farm', wasRequested: true },
    move: { reason: 'disk errors', status: { state: 'replacing' } },
  })
  const status = await statusOf(worker)
  expect(status).toMatch(/^move: +requested at .*: disk errors$/m)
  expect(status).not.toContain('draining')
  list('worker-north-0', 'worker-south-0')
  await until('the worker to be gone', () => north.roots().length === 1 || undefined, LONG)

  await coordinator.start()
  const logged = async () => {
    const log = await muster('cluster', 'events', 'farm')
    return log.includes('it is moving on request') && log.includes('moving on request (worker-north-0)')
      ? log
      : undefined
  }
  expect(await until('the events', logged, LONG)).toMatch(/worker-north-0.*requested a move \("disk errors"\)/)
  expect(south.roots()).toHaveLength(1)
  await muster('down', 'farm', '--yes', '--delete-data')
}, 600_000)

/** Returns the root directory of the machine that reports being a member of this service. */
async function rootOf(cloud: CloudHere, service: string): Promise<string | undefined> {
  for (const root of cloud.roots()) {
    const { code, stdout } = await runMuster('muster-agent', ['members', '--root', root, '--json'])
    const members = code === 0 ? (JSON.parse(stdout) as MembersMessage).members : []
    if (members.some((one) => one.isSelf && one.service === service)) return root
  }
  return undefined
}
