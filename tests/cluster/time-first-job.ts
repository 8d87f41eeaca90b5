import { until } from '../until.ts'
import { startBatchCluster } from './batch-cluster.ts'
import { readBed } from './bed.ts'
import { instancesOf, lxc } from './machines.ts'
import { HEAD_ADDRESS, plainSlurmUserData } from './plain-slurm.ts'

/*
 * `time-first-job.ts RUNS`, in the control network of two clouds: prints one line of JSON for each run, with the seconds
 * from the creation of a stock worker to its first job. Muster and plain cloud-init each have a head that is up already.
 */

const CLOUD = 'cloud-a'
const DEFINITION = `apiVersion: muster/v1
kind: Cluster
metadata: { name: batch }
network: native
services:
  - name: head
    type: fixed
    context: slurm-head
    provides: [{ name: slurmctld, port: 6817, probe: { type: tcp } }]
  - { name: worker, type: scalable, min: 0, max: 1, context: slurm-worker, dependsOn: [head] }
clouds: [{ agent: ${CLOUD} }]
`
/** Prints the time at which a job first runs. Containers share the host's clock. */
const FIRST_JOB = `timeout 600 sh -c 'until srun --immediate=1 date +%s.%N 2>/dev/null; do sleep 0.2; done'`
const LONG = { timeoutMs: 600_000, everyMs: 1000 }

const bed = readBed()
await using batch = await startBatchCluster((line) => process.stderr.write(`${line}\n`))
await batch.publish('spring')
await launchPlain('plain-head', 'slurm-head', '--device', `eth0,ipv4.address=${HEAD_ADDRESS}`)
await batch.muster('up', batch.file('batch.yaml', DEFINITION), '--yes', '--no-ssh')
await until('the plain head', () => onPlainHead('sinfo').catch(() => undefined), LONG)
for (let run = 0; run < Number(process.argv[2]); run++) {
  process.stdout.write(
    `${JSON.stringify({ cloudInit: await timePlain(`plain-${run}`), muster: await timeMuster() })}\n`,
  )
}

async function timePlain(name: string): Promise<number> {
  const [ranAt] = await Promise.all([onPlainHead(FIRST_JOB), launchPlain(name, 'slurm-worker')])
  const seconds = Number(ranAt) - (await createdAt(name))
  await administer('delete', '--force', name)
  await onPlainHead(`scontrol update NodeName=${name} State=DOWN Reason=deleted`)
  return seconds
}

async function timeMuster(): Promise<number> {
  const scale = (count: number, ...flags: readonly string[]) =>
    batch.musterJson('cluster', 'scale', 'batch', `worker=${count}`, ...flags)
  const [ranAt] = await Promise.all([batch.onHead(FIRST_JOB), scale(1, '--no-wait')])
  const [{ instance = '' } = {}] = await batch.machines('worker')
  const seconds = Number(ranAt) - (await createdAt(instance))
  await scale(0)
  await until('the worker to go', async () => !(await instancesOf(bed)).includes(instance) || undefined, LONG)
  return seconds
}

/** Launches the same image and size as Muster does, with the packages that its plugin installs. */
function launchPlain(name: string, role: 'slurm-head' | 'slurm-worker', ...options: readonly string[]) {
  const userData = plainSlurmUserData(role)
  const config = ['limits.cpu=1', 'limits.memory=1GiB', `cloud-init.user-data=${userData}`]
  return administer('launch', bed.image, name, ...config.flatMap((setting) => ['--config', setting]), ...options)
}

/** In epoch seconds. */
async function createdAt(name: string): Promise<number> {
  const [instance] = JSON.parse(await administer('list', name, '--format', 'json')) as { created_at: string }[]
  return Date.parse(instance?.created_at ?? '') / 1000
}

function onPlainHead(command: string): Promise<string> {
  return administer('exec', 'plain-head', '--', 'sh', '-c', command)
}

async function administer(command: string, ...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await lxc(bed, [command, '--project', CLOUD, ...args])
  if (code !== 0) throw new Error(`lxc ${command} failed: ${stderr}`)
  return stdout
}
