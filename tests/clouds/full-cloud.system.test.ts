import { expect, test } from 'vitest'
import { until } from '../until.ts'
import { startTwoClouds } from './two-clouds.ts'

const DEFINITION = `apiVersion: muster/v1
kind: Cluster
metadata: { name: farm }
services:
  - { name: head, type: fixed }
  - { name: worker, type: scalable, min: 1, max: 1 }
clouds: [{ agent: north, max: 1 }, { agent: south }]
`
const LONG = { timeoutMs: 300_000 }

test('a head that its owner moves out of a closed cloud displaces a worker, and its owner sees it there', async () => {
  await using stack = new AsyncDisposableStack()
  const { api, cli, muster, north, south } = await startTwoClouds(stack, ['max_machines = 1'])
  await muster('up', cli.file('farm.yaml', DEFINITION), '--yes')
  const [worker] = await south.processes()
  const [cloud] = (await api.clouds.list({ name: 'north' })).items
  await api.clouds.change(cloud?.id ?? '', { isEnabled: false })
  await north.loseMachines()
  await muster('machine', 'replace', 'farm/head', '--old-is-gone', '--delete-data')
  const machinesIn = async () => (await south.command('instances')).stdout
  const isBack = async () => /head-0.*joined/.test(await machinesIn()) || undefined
  await until('the head in the other cloud', isBack, LONG)
  expect(await south.processes()).not.toContain(worker)
  expect(await north.processes()).toEqual([])

  const [cluster] = (await api.clusters.list({ name: 'farm' })).items
  const location = async () => {
    const { machines } = await api.clusters.deployment(cluster?.id ?? '')
    return machines.filter(({ service, count }) => service === 'head' && count > 0).map((one) => one.cloud)
  }
  await until('the next revision', async () => (await location()).join() === 'south' || undefined, LONG)
  const events = await muster('cluster', 'events', 'farm')
  expect(events).toMatch(/worker-south-0 .*it was preempted for a higher-priority service: head/)
  await muster('down', 'farm', '--yes', '--delete-data')
}, 600_000)
