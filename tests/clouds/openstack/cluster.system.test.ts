import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { startCoordinator } from '../../running/coordinator.ts'
import { until } from '../../until.ts'
import { createPersonAtTerminal } from '../person-at-terminal.ts'
import { configureOpenstackAgent } from './cloud-agent.ts'
import { playServers } from './machines.ts'
import { createCredential, openProject } from './project.ts'

const DEFINITION = `apiVersion: muster/v1
kind: Cluster
metadata: { name: farm }
services:
  - { name: head, type: fixed, context: node }
  - { name: worker, type: scalable, min: 0, max: 5, context: node, dependsOn: [head] }
clouds: [{ agent: physics }]
`
const LONG = { timeoutMs: 120_000, everyMs: 500 }

test('a cluster is deployed, grows, shrinks and is deleted, and leaves nothing in OpenStack', async () => {
  await using stack = new AsyncDisposableStack()
  const project = await openProject()
  const servers = async () => (await project.leftovers()).filter((name) => name.startsWith('server ')).length
  const coordinator = await startCoordinator()
  stack.defer(() => coordinator.stop())
  const { api, cli, muster } = await createPersonAtTerminal(stack, coordinator.url)
  const body = '[cernvm]\norganisations=ALICE\n'
  await api.contexts.create({ name: 'node', description: '', note: '', format: 'plain', body })

  const { id, secret } = await createCredential()
  const agent = configureOpenstackAgent({ application_credential_id: id, application_credential_secret: secret })
  const enrollment = agent.file('token', await muster('cloud', 'add', 'physics'))
  const enrolled = await agent.run('enroll', '--coordinator', coordinator.url, '--token-file', enrollment)
  expect(enrolled.code, enrolled.stderr).toBe(0)
  const running = agent.start()
  stack.defer(async () => void (await running.stop()))
  const machines = playServers(project, mkdtempSync(join(tmpdir(), 'muster-openstack-machines-')))
  stack.defer(() => machines.stop())
  await until(
    'the offer of the cloud',
    async () => {
      const cloudId = (await api.clouds.list()).items[0]?.id ?? ''
      return await api.clouds.catalog(cloudId).catch(() => undefined)
    },
    LONG,
  )

  // Both commands end when all machines have joined and applied their context.
  await muster('up', cli.file('farm.yaml', DEFINITION), '--yes')
  expect(await servers()).toBe(1)
  await muster('cluster', 'scale', 'farm', 'worker=2')
  expect(await servers()).toBe(3)
  expect(await muster('status', 'farm')).toMatch(/worker-physics-1 +physics +ready/)
  await muster('cluster', 'scale', 'farm', 'worker=1')
  await until('one machine less', async () => ((await servers()) === 2 ? true : undefined), LONG)
  await muster('down', 'farm', '--yes', '--delete-data')
  expect(await project.leftovers()).toEqual([])
  expect(running.stderr() + running.stdout()).not.toContain(secret)
}, 600_000)
