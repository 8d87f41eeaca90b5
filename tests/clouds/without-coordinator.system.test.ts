import { expect, test } from 'vitest'
import { until } from '../until.ts'
import { startTwoClouds } from './two-clouds.ts'

const DEFINITION = `apiVersion: muster/v1
kind: Cluster
metadata: { name: farm }
services: [{ name: worker, type: scalable, min: 0, max: 9 }]
clouds: [{ agent: north, weight: 1 }, { agent: south, weight: 1 }]
`
const LONG = { timeoutMs: 120_000 }

test("a cluster heals and is ended on its agents' hosts while the coordinator is down, and the coordinator catches up afterward", async () => {
  await using stack = new AsyncDisposableStack()
  const { coordinator, api, cli, muster, attempt, ...clouds } = await startTwoClouds(stack)
  await muster('up', cli.file('farm.yaml', DEFINITION), '--yes')
  await muster('cluster', 'scale', 'farm', 'worker=2')
  const machines = () => [clouds.north.roots().length, clouds.south.roots().length]
  expect(machines()).toEqual([1, 1])

  await coordinator.kill()
  expect((await attempt('cluster', 'scale', 'farm', 'worker=4')).code).toBe(69)
  await clouds.north.loseMachines()
  // For two minutes after a launch, the agent takes "not found" for eventual consistency.
  const isReplaced = async () => (await clouds.north.processes()).length === 1 || undefined
  await until('a replacement', isReplaced, { timeoutMs: 300_000 })

  expect(await clouds.north.command('end', 'farm')).toMatchObject({
    code: 64,
    stderr: expect.stringContaining('alice/farm (clu_'),
  })
  expect((await clouds.north.command('end', 'alice/farm')).stdout).toContain('It also uses south')
  await until('the first cloud to be empty', () => machines().join() === '0,1' || undefined, LONG)
  await clouds.south.command('end', 'alice/farm')
  await until('no machine to be left', () => machines().every((count) => count === 0) || undefined, LONG)
  await coordinator.start()
  const [{ id } = { id: '' }] = (await api.clusters.list()).items
  await until(
    'the coordinator to know',
    async () => (await api.clusters.deployment(id)).state === 'ended' || undefined,
    LONG,
  )
  expect(machines()).toEqual([0, 0])
  await muster('down', 'farm', '--yes')
  expect((await api.clusters.list()).items).toEqual([])
}, 600_000)
