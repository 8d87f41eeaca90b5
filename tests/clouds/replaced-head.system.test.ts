import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Deployment } from '@muster/protocol/wire/clusters/deployments.ts'
import { expect, test } from 'vitest'
import { until } from '../until.ts'
import { startTwoClouds } from './two-clouds.ts'

const definitionOf = (queue: string) => `apiVersion: muster/v1
kind: Cluster
metadata: { name: farm }
services:
  - { name: squid, type: fixed, placement: perCloud }
  - { name: head, type: fixed, dependsOn: [squid], demand: { source: command, command: [/bin/cat, ${queue}] } }
  - { name: worker, type: scalable, max: 1, dependsOn: [head, squid] }
clouds: [{ agent: north, weight: 2 }, { agent: south, weight: 1 }]
`
const LONG = { timeoutMs: 180_000 }

test('a head replaced without its agent gets its dependencies in a closed cloud and stays there after later changes', async () => {
  await using stack = new AsyncDisposableStack()
  const { api, cli, muster, north, south } = await startTwoClouds(stack)
  const queue = join(cli.folder, 'queue.json')
  writeFileSync(queue, JSON.stringify({ waiting: [], machines: [] }))
  await muster('up', cli.file('farm.yaml', definitionOf(queue)), '--yes')
  const id = (await api.clusters.list({ name: 'farm' })).items[0]?.id ?? ''
  expect(south.roots()).toEqual([])
  await north.agent().stop('SIGKILL')
  for (const pid of await north.processes()) process.kill(-pid, 'SIGKILL')

  await muster('machine', 'replace', 'farm/head', '--old-is-gone', '--delete-data')
  await until('the squid and the head', async () => (await south.processes()).length === 2 || undefined, LONG)
  const running = await south.processes()
  await muster('cluster', 'pause', 'farm')

  const isPaused = (deployment: Deployment) => (deployment.isPaused === true ? deployment : undefined)
  const { machines } = await until('the next revision', async () => isPaused(await api.clusters.deployment(id)), LONG)
  const inSouth = machines.filter(({ cloud, count }) => cloud === 'south' && count > 0)
  expect(inSouth.map(({ service }) => service).toSorted()).toEqual(['head', 'squid'])
  expect(await south.processes()).toEqual(running)
}, 600_000)
