import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { expect, test } from 'vitest'
import { until } from '../until.ts'
import { copiesIn } from './backups.ts'
import type { CloudHere } from './cloud-agent.ts'
import { startTwoClouds } from './two-clouds.ts'

const QUEUE = 'var/spool/queue'
const CONTEXT = '[amiconfig]\nplugins=hostname\ndisabled_plugins=cernvm rootsshkeys\n[hostname]\nhostname=head\n'
const DEFINITION = `apiVersion: muster/v1
kind: Cluster
metadata: { name: farm }
services:
  - { name: head, type: fixed, context: head, keep: [/${QUEUE}] }
clouds:
  - { agent: north, weight: 2 }
  - { agent: south }
`
const LONG = { timeoutMs: 300_000 }

test('a lost head is restored with its queue, even if its own agent has lost the backups', async () => {
  await using stack = new AsyncDisposableStack()
  const { api, cli, muster, north, south } = await startTwoClouds(stack)
  await api.contexts.create({ name: 'head', description: '', note: '', format: 'plain', body: CONTEXT })
  await muster('cluster', 'deploy', cli.file('farm.yaml', DEFINITION), '--yes')
  const [first = ''] = north.roots()
  expect(south.roots()).toEqual([])

  submit(first, 'job-1')
  const submittedAt = systemClock.now()
  const hasCopy = (cloud: CloudHere) => copiesOf(cloud).some(({ takenAt }) => Date.parse(takenAt) > submittedAt)
  await until('copies in both clouds', () => (hasCopy(north) && hasCopy(south)) || undefined, LONG)
  for (const { folder } of copiesOf(north)) rmSync(folder, { recursive: true, force: true })
  await north.loseMachines()

  const hasJob = (root: string) => root !== first && existsSync(join(root, QUEUE, 'job-1'))
  const second = await until('the next head with its queue', () => north.roots().find(hasJob), LONG)
  expect(readFileSync(join(second, QUEUE, 'job-1'), 'utf8')).toBe('job-1')
  const isReported = async () => /restored the previous machine's backup from \S+/.test(await events())
  const events = () => muster('cluster', 'events', 'farm')
  await until('the event', async () => (await isReported()) || undefined, LONG)

  await muster('cluster', 'delete', 'farm', '--yes', '--delete-data')
  await until('no copy to be left', () => [north, south].every((one) => copiesOf(one).length === 0) || undefined, LONG)
}, 600_000)

test('a head fails over to another cloud with its queue; if its agent is unreachable, the owner decides', async () => {
  await using stack = new AsyncDisposableStack()
  const { api, cli, muster, north, south } = await startTwoClouds(stack)
  await api.contexts.create({ name: 'head', description: '', note: '', format: 'plain', body: CONTEXT })
  const file = cli.file('farm.yaml', DEFINITION)
  await muster('cluster', 'deploy', file, '--yes')
  const [first = ''] = north.roots()

  // No need to wait for a backup: a final one is taken before the machine is deleted.
  submit(first, 'job-1')
  await muster('cluster', 'deploy', file, '--on', 'south', '--yes', '--delete-data', '--no-wait')
  const moved = await until(
    'the head with its queue in the other cloud',
    async () => {
      const running = [...(await north.processes()), ...(await south.processes())]
      expect(running.length, 'heads at the same time').toBeLessThan(2)
      return south.roots().find((root) => existsSync(join(root, QUEUE, 'job-1')))
    },
    LONG,
  )
  expect(north.roots()).toEqual([])

  submit(moved, 'job-2')
  const submittedAt = systemClock.now()
  const hasCopy = () => copiesOf(north).some(({ takenAt }) => Date.parse(takenAt) > submittedAt)
  await until('a copy in the other cloud', () => hasCopy() || undefined, LONG)
  await south.agent().stop('SIGKILL')
  await muster('cluster', 'deploy', file, '--on', 'north', '--yes', '--delete-data', '--no-wait')
  const isStored = async () => /it may still be running in south/.test(await muster('cluster', 'show', 'farm'))
  await until('the reason why it does not start', async () => (await isStored()) || undefined, LONG)
  expect(await north.processes()).toEqual([])

  expect(await muster('cluster', 'replace', 'farm', 'head', '--old-is-gone', '--delete-data')).toContain(
    'Launching a new head machine for the cluster farm in north',
  )
  const hasJobs = (root: string) => ['job-1', 'job-2'].every((job) => existsSync(join(root, QUEUE, job)))
  await until('the head with all jobs', () => north.roots().find(hasJobs), LONG)
  // The owner was wrong: the old head is still running, and is deleted as soon as its agent is back.
  expect(await south.processes()).toHaveLength(1)
  south.start()
  await until('the old head to end', () => south.roots().length === 0 || undefined, LONG)
  expect(await north.processes()).toHaveLength(1)
  await muster('cluster', 'delete', 'farm', '--yes', '--delete-data')
}, 600_000)

function submit(root: string, job: string): void {
  mkdirSync(join(root, QUEUE), { recursive: true })
  writeFileSync(join(root, QUEUE, job), job)
}

/** The backups that a cloud's agent stores. */
function copiesOf({ folder }: CloudHere) {
  return copiesIn(join(folder, 'state'))
}
