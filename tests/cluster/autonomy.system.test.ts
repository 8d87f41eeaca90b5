import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { workerLimit } from '@muster/clusters/definition/surge.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import { parseDocument } from 'yaml'
import { sshKeyOf } from '../cli/harness/ssh-keys.ts'
import { routerOf } from '../clouds/lxd/private-networks.ts'
import { PROJECT_ROOT } from '../program.ts'
import { inNamespace } from '../rig/namespaces.ts'
import { until } from '../until.ts'
import { type BatchCluster, startBatchCluster } from './batch-cluster.ts'
import { gatewayOf, readBed } from './bed.ts'
import { type JobLog, type JobRun, startJobLog } from './job-runs.ts'
import { instancesOf, lxc, runIn, setQuota } from './machines.ts'

/*
 * The ready-made cluster, with a cache in each cloud, is left unattended. Its coordinator is killed before the first job
 * arrives. A cloud fills up, workers are killed and frozen, the head is lost, and a worker requests its own move. The
 * clouds' own instance lists decide whether anything is left over.
 */

const JOBS = 16
const MAX_WORKERS = 4
/** The head, its cache and two workers: with more, the first cloud is full. */
const QUOTA_IN_A = 4
/** The events that record the major decisions. */
const REPORTED = [
  /Scaling worker 0 → \d+: pending jobs need \d+ slots/,
  /opened cloud-b: no capacity for \d+ machines in cloud-a/,
  /disk errors/,
  /closed cloud-b/,
]
/** Far more than an idle host needs, so that a slow one does not fail. */
const LONG = { timeoutMs: 900_000, everyMs: 2000 }

type Machine = Awaited<ReturnType<typeof machines>>[number]

const bed = readBed()
let batch: BatchCluster
let jobs: JobLog
/** Machines that were killed or frozen on purpose. Their successors have the same names. */
const lost: (Machine & { readonly at: number })[] = []
let mostWorkers = 0

beforeAll(async () => {
  await setQuota(bed, 'cloud-a', QUOTA_IN_A)
  batch = await startBatchCluster((line) => process.stdout.write(`${line}\n`))
  jobs = await startJobLog(bed.control.address)
  await batch.publish('spring')
})
afterAll(async () => {
  await jobs?.[Symbol.asyncDispose]()
  await batch?.[Symbol.asyncDispose]()
})

beforeEach(({ onTestFailed }) => {
  onTestFailed(async () => {
    const queue = await onHead('sinfo --Node --long; squeue --all').catch(String)
    process.stdout.write(`${JSON.stringify(await machines(), undefined, 2)}\n${queue}\n`)
  })
})

test('without jobs there is a head, and no worker', async () => {
  await batch.muster('up', batch.file('batch.yaml', definition()), '--yes', '--no-ssh')
  expect((await machines()).map(({ name }) => name)).toEqual(['cache-cloud-a-0', 'head-0'])
  await batch.coordinator.kill()
})

test('jobs launch workers, which overflow to a second cloud once the first is full', async () => {
  await onHead(`cd /; sbatch --array=1-${JOBS} --output=/dev/null <<'JOB'\n${jobs.script}JOB`)
  expect((await allAtWork()).map(({ cloud }) => cloud)).toEqual(['cloud-a', 'cloud-a', 'cloud-b', 'cloud-b'])
})

test('workers with the same private address stay reachable when the routers forget their NAT mappings', async () => {
  const workers = await machines('worker')
  expect(new Set(workers.flatMap(({ addresses }) => addresses)).size).toBeLessThan(workers.length)
  // Masquerading drops an interface's connections when it goes down.
  const restart =
    'route=$(ip route show default); ip link set uplink down; ip link set uplink up; ip route replace $route'
  for (const { name } of bed.clouds) inNamespace(routerOf(gatewayOf(bed), name), restart)
  for (const { name } of workers)
    expect(await onHead(`timeout 120 bash -c 'head -n 1 < /dev/tcp/${name}/22'`)).toMatch(/^SSH-2\.0-/)
})

test('workers that are killed or frozen are replaced', async () => {
  const workers = await machines('worker')
  await Promise.all([strike('stop', workers.at(-1)), strike('pause', workers.at(-2))])
  await allAtWork()
})

test('a lost head is replaced onto its volume, with its queue, and forgets a worker that was lost with it', async () => {
  // Slurm saves its state seconds after a change, and a job that has started since then would run again.
  await onHead(`scontrol update JobId=$(squeue --noheader --states=RUNNING --format=%i | head -n 1) Comment=is-saved
    state="$(scontrol show config | sed -n 's/^StateSaveLocation *= //p')/job_state"
    timeout 120 sh -c "until grep -qa is-saved $state; do sleep 1; done"`)
  await Promise.all([strike('delete', (await machines('head'))[0]), strike('delete', (await allAtWork()).at(-1))])
  await allAtWork()
  expect(await onHead('squeue --noheader --array | wc -l')).toBe(`${JOBS}`)
})

test('a worker that requests a move is first replaced in the other cloud, and leaves when its job has ended', async () => {
  const [mover] = await allAtWork()
  if (mover === undefined) throw new Error('there is no worker')
  await runIn(bed, mover, 'muster-agent move --reason "disk errors"')
  const phase = async () => (await machines()).find(({ instance }) => instance === mover.instance)?.phase
  await until('it to drain', async () => (await phase()) === 'draining' || undefined, LONG)
  const others = (await machines('worker')).filter((one) => one.phase === 'joined')
  expect(others.map(({ cloud }) => cloud)).toEqual(['cloud-a', 'cloud-b', 'cloud-b', 'cloud-b'])
  jobs.letEnd(JOBS)
  await until('it to go', async () => (await phase()) === undefined || undefined, LONG)
})

test('every job completes, and only those on lost machines ran twice', async () => {
  await until('the last job', async () => (await onHead('squeue --noheader')) === '' || undefined, LONG)
  const runs = jobs.runs().filter((run) => !wasLost(run))
  expect(runs.filter(({ endedAt }) => endedAt === undefined)).toEqual([])
  expect(runs.map(({ job }) => job).toSorted((one, other) => one - other)).toEqual(
    Array.from({ length: JOBS }, (_, index) => index + 1),
  )
  expect(mostWorkers).toBe(workerLimit(MAX_WORKERS))
})

test('the workers are then removed, along with the cache in the second cloud', async () => {
  await until('the head and its cache alone', async () => (await machines()).length === 2 || undefined, LONG)
  expect((await instancesOf(bed)).toSorted()).toEqual((await machines()).map(({ instance }) => instance).toSorted())
})

test('the coordinator reports all of these events once it is back', async () => {
  await batch.coordinator.start()
  // Each agent reports the events of its own cloud.
  const missing = async () => {
    const log = await batch.musterJson('cluster', 'events', 'batch')
    return REPORTED.filter((pattern) => !pattern.test(log))
  }
  await expect.poll(missing, { timeout: 180_000, interval: LONG.everyMs }).toEqual([])
  await batch.muster('down', 'batch', '--yes', '--delete-data')
  expect(await instancesOf(bed)).toEqual([])
})

/** The ready-made definition, with this site's clouds, sizes and home, and with short timers. */
function definition(): string {
  const file = parseDocument(readFileSync(join(PROJECT_ROOT, 'clusters/library/slurm.yaml'), 'utf8'))
  const worker = { max: MAX_WORKERS, flavor: { cpus: 1 }, idleSeconds: 20, dependsOn: ['cache', 'head'] }
  const provides = [{ name: 'http', port: 3128, probe: { type: 'tcp' } }]
  file.setIn(['metadata', 'name'], 'batch')
  file.setIn(['services', 0, 'volumes', 0, 'sizeGiB'], 1)
  for (const [key, value] of Object.entries(worker)) file.setIn(['services', 1, key], value)
  file.addIn(['services'], { name: 'cache', type: 'fixed', placement: 'perCloud', context: 'cache', provides })
  file.set('home', { mounted: true })
  file.set('users', [{ name: 'alice', admin: true, keys: [sshKeyOf('alice')] }])
  file.set('clouds', [
    { agent: 'cloud-a', weight: 3 },
    { agent: 'cloud-b', openAfterSeconds: 5, closeAfterSeconds: 20 },
  ])
  return file.toString()
}

/** The machines that the agents list, by cloud and name. */
async function machines(service = '') {
  const lists = bed.clouds.map(async ({ name: cloud }) =>
    (await batch.listedIn(cloud)).map(({ machine = '', ...listed }) => ({ ...listed, name: machine, cloud })),
  )
  const all = (await Promise.all(lists)).flat().filter(({ instance }) => instance !== undefined)
  mostWorkers = Math.max(mostWorkers, all.filter(({ name }) => name.startsWith('worker')).length)
  return all.filter(({ name }) => name.startsWith(service))
}

async function onHead(command: string): Promise<string> {
  const [head] = await machines('head')
  if (head === undefined) throw new Error('there is no head')
  return (await runIn(bed, head, command)).trim()
}

/** Waits until there are `max` workers, and each has started a job. */
function allAtWork(): Promise<readonly Machine[]> {
  const isAtWork = ({ name }: Machine) => jobs.runs().some((run) => run.machine === name && !wasLost(run))
  const find = async () => {
    const workers = await machines('worker')
    return workers.length === MAX_WORKERS && workers.every(isAtWork) ? workers : undefined
  }
  return until('all workers to run jobs', find, LONG)
}

function wasLost({ machine, begunAt }: JobRun): boolean {
  return lost.some(({ name, at }) => name === machine && begunAt <= at)
}

/** Stops, pauses or deletes a machine without notifying it or its agent. */
async function strike(deed: 'stop' | 'pause' | 'delete', machine: Machine | undefined): Promise<void> {
  if (machine?.instance === undefined) throw new Error('there is no such machine')
  const force = deed === 'pause' ? [] : ['--force']
  const { code, stderr } = await lxc(bed, [deed, machine.instance, '--project', machine.cloud, ...force])
  if (code !== 0) throw new Error(`cannot ${deed} ${machine.instance}: ${stderr}`)
  lost.push({ ...machine, at: systemClock.now() })
}
