import { MINUTE_MS } from '@muster/protocol/time/units.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import { launchChromium } from '../browser/chromium.ts'
import { until } from '../until.ts'
import { type BatchCluster, startBatchCluster } from './batch-cluster.ts'
import { readBed } from './bed.ts'
import { type ClusterMachine, cutNetworks, instancesOf, lxc, runIn } from './machines.ts'

const DEFINITION = `apiVersion: muster/v1
kind: Cluster
metadata: { name: batch }
# An overlay would get through NAT.
network: native
services:
  - name: head
    type: fixed
    context: slurm-head
    demand: { source: slurm }
    provides: [{ name: slurmctld, port: 6817, probe: { type: tcp } }]
  - { name: archive, type: fixed }
  - { name: store, type: fixed }
  - { name: worker, type: scalable, max: 4, idleSeconds: 20, context: slurm-worker, dependsOn: [head] }
clouds: [{ agent: cloud-a, weight: 3 }, { agent: cloud-b }]
`
/** The longest timeout that has ever deleted a machine is 10 minutes, and an agent lists its machines every minute. */
const OUTAGE_MS = 11.5 * MINUTE_MS
const FILE = '/home/thesis'
const LONG = { timeoutMs: 600_000, everyMs: 2000 }
const TWO_MINUTES = { timeoutMs: 2 * MINUTE_MS, everyMs: 2000 }

let batch: BatchCluster
const show = () => batch.musterJson('status', 'batch')
const submit = (options: string) => batch.onHead(`sbatch --output=/dev/null ${options}`)
const workersInB = async () => (await batch.machines('worker')).filter(({ cloud }) => cloud === 'cloud-b')
const launched = (machines: readonly ClusterMachine[]) => machines.flatMap(({ instance }) => instance ?? [])

beforeAll(async () => {
  batch = await startBatchCluster((line) => process.stdout.write(`${line}\n`))
  await batch.publish('spring')
  await batch.muster('up', batch.file('batch.yaml', DEFINITION), '--yes', '--no-ssh')
})
afterAll(() => batch?.[Symbol.asyncDispose]())
beforeEach(({ onTestFinished, task }) => {
  onTestFinished(async () => {
    for (const command of task.result?.state === 'fail' ? [['cluster', 'events'], ['status']] : [['status']])
      process.stdout.write(`${await batch.musterJson(...command, 'batch').catch(String)}\n`)
  })
})

test('a head that is powered off is started again, with its files', async () => {
  const head = await machineOf('head')
  await runIn(readBed(), head, `echo head >${FILE}`)
  await administer(head, 'stop', '--force')
  await untilFileIsBack(head)
})

test('machines keep their files beyond every timeout, whether they cannot start, were stopped or are silent', async () => {
  const [head, archive, store] = [await machineOf('head'), await machineOf('archive'), await machineOf('store')]
  for (const machine of [archive, store]) await runIn(readBed(), machine, `echo ${machine.service} >${FILE}`)
  await administer(head, 'config set', 'raw.lxc=lxc.hook.pre-start=/bin/false')
  await administer(head, 'stop', '--force')
  await runIn(readBed(), store, 'ip link set eth0 down')
  await batch.muster('machine', 'stop', 'batch/archive-0')
  await systemClock.sleep(OUTAGE_MS)
  const status = await show()
  process.stdout.write(status)
  expect(status).toMatch(/^head-0 .* stopped .*the cloud refuses to start it/m)
  expect(status).toMatch(/^archive-0 .* stopped .*its disk is kept/m)
  expect(status).toMatch(/^store-0 .* unreachable /m)

  await administer(head, 'config unset', 'raw.lxc')
  await batch.muster('machine', 'start', 'batch/archive-0')
  for (const name of ['head-0', 'store-0']) await batch.muster('machine', 'restart', `batch/${name}`)
  for (const machine of [head, archive, store]) await untilFileIsBack(machine)
  await until('a job', () => batch.onHead('srun --quiet --constraint=cloud-a true').catch(() => undefined), LONG)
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
  expect(await batch.onHead('srun --quiet --constraint=cloud-a hostname')).toMatch(/^worker-cloud-a-/)
  const explanation = await batch.muster('status', 'batch')
  process.stdout.write(explanation)
  expect(explanation).toMatch(reason)
  expect(explanation).not.toContain('Raise "max"')
  const nodes = (await workersInB()).map(({ name }) => name)
  expect(await batch.onHead(`squeue --noheader --states=COMPLETING --nodelist=${nodes.join()}`)).toBe('')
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
  await batch.muster('down', 'batch', '--yes', '--delete-data')
  expect(await instancesOf(readBed())).toEqual([])
})

async function expectOnPage(text: RegExp): Promise<void> {
  await using browser = await launchChromium()
  const { page } = await batch.openPage(browser)
  await page.goto(`/clusters/${(await batch.api.clusters.list()).items[0]?.id}`)
  await page.getByText(text).first().waitFor()
}

async function machineOf(service: string): Promise<ClusterMachine> {
  const [machine] = await batch.machines(service)
  if (machine === undefined) throw new Error(`${service} has no machine`)
  return machine
}

/** Runs an `lxc` command on a machine, without the knowledge of its agent. */
async function administer({ cloud, instance = '' }: ClusterMachine, command: string, option: string): Promise<void> {
  const { code, stderr } = await lxc(readBed(), [...command.split(' '), instance, option, '--project', cloud])
  if (code !== 0) throw new Error(`lxc ${command} failed: ${stderr}`)
}

async function untilFileIsBack(machine: ClusterMachine): Promise<void> {
  const { service, instance } = machine
  const read = () => runIn(readBed(), machine, `cat ${FILE}`).catch(() => undefined)
  expect(await until(`${service} to start`, read, LONG)).toBe(`${service}\n`)
  const isReady = async () => new RegExp(`^${service}-0 .* ready `, 'm').test(await show()) || undefined
  await until(`${service} to be ready`, isReady, LONG)
  expect(launched(await batch.machines(service))).toEqual([instance])
}
