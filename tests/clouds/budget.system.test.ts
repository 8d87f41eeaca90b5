import { expect, test } from 'vitest'
import { until } from '../until.ts'
import { startTwoClouds } from './two-clouds.ts'

const definitionOf = (more = '') => `apiVersion: muster/v1
kind: Cluster
metadata: { name: farm }
services: [{ name: worker, type: scalable, min: 0, max: 9 }]
clouds: [{ agent: north, weight: 1 }, { agent: south, weight: 1 }]
${more}
`
const LONG = { timeoutMs: 180_000 }
/** Long enough to deploy the cluster and kill the coordinator. */
const LIFE_MS = 45_000

test('a cluster stays within its budget, is paused by its owner and expires on time while the coordinator is down', async () => {
  await using stack = new AsyncDisposableStack()
  const { coordinator, api, cli, muster, ...clouds } = await startTwoClouds(stack)
  const count = () => clouds.north.roots().length + clouds.south.roots().length
  const explained = (text: string) =>
    until(text, async () => (await muster('status', 'farm')).includes(text) || undefined, LONG)
  const deploy = (more?: string) => muster('up', cli.file('farm.yaml', definitionOf(more)), '--yes')

  await deploy('budget: { coreHours: 0, per: day }')
  await muster('cluster', 'scale', 'farm', 'worker=1', '--no-wait')
  await explained("the cluster's budget of 0 core-hours a day is spent")
  expect(count()).toBe(0)
  await deploy()
  expect(count()).toBe(1)

  await muster('cluster', 'pause', 'farm')
  await muster('cluster', 'scale', 'farm', 'worker=3', '--no-wait')
  await explained('the cluster is paused')
  expect(count()).toBe(1)
  await muster('cluster', 'resume', 'farm')
  await until('all three workers', () => count() === 3 || undefined, LONG)

  const deployment = async () => {
    const { id = '' } = (await api.clusters.list({ name: 'farm' })).items[0] ?? {}
    return await api.clusters.deployment(id)
  }
  await deploy(`endsAt: ${new Date(Date.now() + LIFE_MS).toISOString()}`)
  await coordinator.kill()
  await until('no machine to be left', () => count() === 0 || undefined, LONG)
  await coordinator.start()
  await until('the end to be known', async () => (await deployment()).state === 'ended' || undefined, LONG)
  expect(await muster('cluster', 'events', 'farm')).toContain('Terminating all machines: the cluster expired at')
  const whole = JSON.parse(await muster('cluster', 'cost', 'farm', '--json'))
  expect(whole.clouds.map(({ name }: { name: string }) => name).sort()).toEqual(['north', 'south'])
  expect(whole.total.seconds).toBeGreaterThan(0)
}, 600_000)
