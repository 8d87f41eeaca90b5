// @module-tag slow
import { join } from 'node:path'
import { DAY_MS } from '@muster/protocol/time/units.ts'
import { expect, onTestFinished, test } from 'vitest'
import { createPersonAtTerminal } from '../clouds/person-at-terminal.ts'
import { until } from '../until.ts'
import { startFakeAgent } from './harness/fake-cloud-agent.ts'
import { startCoordinatorHere } from './harness/in-process-coordinator.ts'

const DEFINITION = `apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
services:
  - { name: head, type: fixed, stateful: false, demand: { source: command, command: [/bin/true] } }
  - { name: worker, type: scalable, min: 1, max: 2 }
clouds: [{ agent: north }]
`

/** A coordinator, its user, and her cloud `north` with a fake agent. */
async function startWorld() {
  const stack = new AsyncDisposableStack()
  onTestFinished(() => stack.disposeAsync())
  const coordinator = stack.adopt(await startCoordinatorHere(), (one) => one.stop())
  const person = await createPersonAtTerminal(stack, coordinator.url)
  const agent = stack.use(await startFakeAgent(coordinator.url, (await person.muster('cloud', 'add', 'north')).trim()))
  const start = (...args: readonly string[]) =>
    stack.adopt(person.cli.start(args, { env: { MUSTER_TOKEN: person.token } }), async (one) => void (await one.stop()))
  return { ...person, coordinator, agent, start }
}

test('up waits for the deletion that a killed down has started', async () => {
  const { cli, muster, agent, start } = await startWorld()
  const file = cli.file('lab.yaml', DEFINITION)
  await muster('up', file, '--yes')

  const deletion = Promise.withResolvers<void>()
  onTestFinished(() => deletion.resolve())
  agent.editReport = (report) => deletion.promise.then(() => report)
  const down = start('down', 'lab', '--yes')
  await until('the deletion to begin', () => agent.state?.isEnding || undefined)
  await down.stop('SIGKILL')

  const up = start('up', file, '--yes')
  await until(
    'up to wait or to fail',
    () => up.stderr().includes('Waiting for that first') || up.child.exitCode || undefined,
  )
  deletion.resolve()
  expect((await up.ended).code, up.stderr()).toBe(0)
  expect(up.stderr()).toContain('The previous machines of lab are still being deleted')
  expect(agent.state).toMatchObject({ isEnding: false })
})

test('up refers to down if that deletion cannot finish, because the agent is gone', async () => {
  const { coordinator, api, cli, muster, agent, start } = await startWorld()
  const file = cli.file('lab.yaml', DEFINITION)
  await muster('up', file, '--yes')
  await agent[Symbol.asyncDispose]()
  const down = start('down', 'lab', '--yes')
  await until('the deletion to begin', () => down.stderr().includes('worker 0/0') || undefined)
  await down.stop('SIGKILL')

  const [{ id } = { id: '' }] = (await api.clouds.list()).items
  const up = start('up', file, '--yes')
  // The coordinator writes when it has last seen an agent a few seconds late, which undoes an early backdating.
  await until('up to give up', async () => {
    await coordinator.store.write((tx) => tx.clouds.seen([id], Date.now() - DAY_MS))
    return up.child.exitCode ?? undefined
  })
  expect((await up.ended).stderr).toContain('Run "muster down lab"')
})

test('status --watch follows the queue until it is interrupted', async () => {
  const { cli, muster, agent, start } = await startWorld()
  const jobs = { running: 0, pending: 0 }
  agent.editReport = (report) => ({ ...report, queue: { jobs, workers: [] } })
  await muster('up', cli.file('lab.yaml', DEFINITION), '--yes')

  const watch = start('status', 'lab', '--watch')
  await expect.poll(watch.stdout).toContain('0 running, 0 pending')
  Object.assign(jobs, { running: 3, pending: 1250 })
  // The fake agent reports only after a change.
  await muster('cluster', 'pause', 'lab')
  await expect.poll(watch.stdout).toContain('3 running, 1,250 pending')
  expect(await watch.stop('SIGINT')).toMatchObject({ code: 0 })
})

test('the commands that an import prints deploy a CernVM Online cluster with its contexts', async () => {
  const { cli, muster, agent } = await startWorld()
  const contextOf = (name: string) => `[cernvm]\nenvironment=MADE_FOR=${name}\n`
  const head = `[amiconfig]
plugins=cernvm elastiq-setup
[elastiq-setup]
quota_min_vms=2
quota_max_vms=4
elastiq_batch_plugin=htcondor
ec2_user_data_b64=${btoa(contextOf('worker'))}
${contextOf('head')}`
  const stored = `VM_CONTEXT_UUID=17\nVM_CONTEXT_NAME="Cluster Farm head node"\nEC2_USER_DATA=${btoa(head)}\n`
  const [file, out] = [cli.file('old.txt', stored), join(cli.folder, 'imported')]

  const output = await muster('cluster', 'import', file, '--cloud', 'north', '--out', out)
  for (const [, command = ''] of output.matchAll(/^ {2}muster (.+)$/gm))
    await muster(...command.split(' '), ...(command.startsWith('up ') ? ['--yes'] : []))

  const madeFor = agent.bundles.at(-1)?.contexts.map(({ text }) => /MADE_FOR=(\w+)/.exec(text)?.[1])
  expect(madeFor?.toSorted()).toEqual(['head', 'worker'])
  expect(agent.state?.machines).toMatchObject([
    { service: 'head', count: 1 },
    { service: 'worker', count: 2 },
  ])
})
