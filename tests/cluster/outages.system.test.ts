import { MINUTE_MS } from '@muster/protocol/time/units.ts'
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import { launchChromium } from '../browser/chromium.ts'
import { until } from '../until.ts'
import { type BatchCluster, startBatchCluster } from './batch-cluster.ts'
import { readBed } from './bed.ts'
import { type ClusterMachine, cutNetworks, instancesOf } from './machines.ts'

const DEFINITION = `apiVersion: muster/v1
kind: Cluster
metadata: { name: batch }
services:
  - name: head
    type: fixed
    context: slurm-head
    demand: { source: slurm }
    provides: [{ name: slurmctld, port: 6817, probe: { type: tcp } }]
  - { name: worker, type: scalable, max: 4, idleSeconds: 20, context: slurm-worker, dependsOn: [head] }
clouds: [{ agent: cloud-a, weight: 3 }, { agent: cloud-b }]
`
const LONG = { timeoutMs: 600_000, everyMs: 2000 }
const TWO_MINUTES = { timeoutMs: 2 * MINUTE_MS, everyMs: 2000 }

let batch: BatchCluster
const show = () => batch.musterJson('cluster', 'show', 'batch')
const submit = (options: string) => batch.onHead(`sbatch --output=/dev/null ${options}`)
const workersInB = async () => (await batch.machines('worker')).filter(({ cloud }) => cloud === 'cloud-b')
const launched = (machines: readonly ClusterMachine[]) => machines.flatMap(({ instance }) => instance ?? [])

beforeAll(async () => {
  batch = await startBatchCluster((line) => process.stdout.write(`${line}\n`))
  await batch.publish('spring')
  await batch.muster('cluster', 'deploy', batch.file('batch.yaml', DEFINITION), '--yes')
})
afterAll(() => batch?.[Symbol.asyncDispose]())
beforeEach(({ onTestFinished, task }) => {
  onTestFinished(async () => {
    for (const text of task.result?.state === 'fail' ? ['events', 'explain', 'show'] : ['show'])
      process.stdout.write(`${await batch.musterJson('cluster', text, 'batch').catch(String)}\n`)
  })
})

test('a cloud behind NAT is reported with the port within two minutes, and gets no further worker', async () => {
  cutNetworks(readBed(), { 'cloud-b': 'nat' })
  await until('placeholder nodes', () => submit('--constraint=cloud-b --wrap true').catch(() => undefined), LONG)
  await until('its first worker', async () => (await workersInB()).find(({ phase }) => phase === 'joined'), LONG)
  const reason = /workers cannot work in this cloud \(the head cannot reach slurmd:6818/
  await until('the reason', async () => reason.test(await show()) || undefined, TWO_MINUTES)
  await expectOnPage(/cannot reach slurmd:6818/)
  const first = launched(await workersInB())

  await submit('--constraint=cloud-b --array=1-3 --wrap true')
  expect(await batch.onHead('srun --quiet --constraint=cloud-a hostname')).toMatch(/^muster-/)
  const explanation = await batch.muster('cluster', 'explain', 'batch')
  process.stdout.write(explanation)
  expect(explanation).toMatch(reason)
  expect(explanation).not.toContain('Raise "max"')
  expect(await batch.onHead(`squeue --noheader --states=COMPLETING --nodelist=${first.join()}`)).toBe('')
  expect(launched(await workersInB())).toEqual(first)
})

test('a head behind NAT is reported by the workers of the other cloud', async () => {
  cutNetworks(readBed(), { 'cloud-a': 'nat' })
  await until('the port', async () => /cannot reach head:6817/.test(await show()) || undefined, TWO_MINUTES)
  await expectOnPage(/cannot reach head:6817/)
  expect(await workersInB()).toHaveLength(1)
  await batch.onHead('scancel --user=root')
  cutNetworks(readBed(), {})
})

test('deleting the cluster leaves nothing behind', async () => {
  await batch.muster('cluster', 'delete', 'batch', '--yes', '--delete-data')
  expect(await instancesOf(readBed())).toEqual([])
})

async function expectOnPage(text: RegExp): Promise<void> {
  await using browser = await launchChromium()
  const { page } = await batch.openPage(browser)
  await page.goto(`/clusters/${(await batch.api.clusters.list()).items[0]?.id}`)
  await page.getByText(text).first().waitFor()
}
