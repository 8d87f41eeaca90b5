import { afterAll, beforeAll, expect, test } from 'vitest'
import { until } from '../until.ts'
import { type BatchCluster, startBatchCluster } from './batch-cluster.ts'
import { readBed } from './bed.ts'
import { type ClusterMachine, instancesOf, runIn } from './machines.ts'
import { type Origin, startOrigin } from './origin.ts'

const LONG = { timeoutMs: 300_000, everyMs: 1000 }
/** What a job does: it fetches its data through the cache of its cloud, works, and reports. */
const FETCH = '. /run/muster/services.env; curl --silent --fail --proxy http://$MUSTER_SERVICE_CACHE_HTTP'
const RETRIES = '--retry 20 --retry-delay 1 --retry-all-errors'

let batch: BatchCluster
let origin: Origin

beforeAll(async () => {
  batch = await startBatchCluster((line) => process.stdout.write(`${line}\n`))
  origin = await startOrigin(readBed().control.address)
  await batch.publish('spring')
})
afterAll(async () => {
  await origin?.[Symbol.asyncDispose]()
  await batch?.[Symbol.asyncDispose]()
})

test('a cluster comes up in two clouds, and all of its workers respond', async () => {
  await batch.muster('up', batch.define(4), '--yes', '--no-ssh')
  const names = (await batch.machines('worker')).map(({ name }) => name)
  expect((await batch.onHead('srun --quiet --nodes=4 --constraint=any-cloud hostname')).split('\n').toSorted()).toEqual(
    names.toSorted(),
  )
  expect(new Set((await batch.machines('worker')).map(({ cloud }) => cloud)).size).toBe(2)
})

test('workers fetch through their local cache', async () => {
  await batch.onHead(`srun --quiet --nodes=4 --constraint=any-cloud sh -c '${FETCH} ${origin.url}/data'`)
  const workers = await batch.machines('worker')
  for (const cache of await batch.machines('cache')) {
    const log = (await runIn(readBed(), cache, 'cat /var/log/squid/access.log')).trim().split('\n')
    const clients = new Set(log.filter((line) => line.includes('/data')).map((line) => line.split(/ +/)[2]))
    const beside = workers.filter(({ cloud }) => cloud === cache.cloud)
    const addresses = await batch.onHead(`getent hosts ${beside.map(({ name }) => name).join(' ')} | cut -d' ' -f1`)
    expect([...clients].toSorted()).toEqual(addresses.split('\n').toSorted())
  }
})

test('no job is lost while the cluster grows, gets new contexts, and shrinks', async () => {
  const report = `${FETCH} ${RETRIES} --output /dev/null ${origin.url}`
  // The second number is how often Slurm restarted the job.
  const name = `$SLURM_ARRAY_TASK_ID-\${SLURM_RESTART_COUNT:-0}`
  const job = `${report}/begun/${name} && sleep 10 && ${report}/done/${name}`
  await batch.onHead(`sbatch --array=1-1000 --output=/dev/null --wrap '${job}'`)
  // Between two jobs of the last workers there may be a moment without any.
  const seeWork = () =>
    until('a job that runs', async () => (await batch.onHead('squeue --noheader --states=RUNNING')) !== '' || undefined)

  await batch.muster('cluster', 'scale', 'batch', 'worker=8')
  await seeWork()
  await batch.publish('autumn')
  await batch.muster('up', batch.define(2), '--yes', '--no-ssh')
  for (const machine of await batch.machines()) expect(await campaignOf(machine)).toBe('autumn')
  await seeWork()
  await batch.muster('cluster', 'scale', 'batch', 'worker=2')
  expect(await batch.machines('worker')).toHaveLength(2)
  await seeWork()

  await batch.onHead('scancel --state=PENDING --user=root')
  await until('the last jobs', async () => ((await batch.onHead('squeue --noheader')) === '' ? true : undefined), LONG)
  const begun = jobsOf('begun')
  expect(jobsOf('done')).toEqual(begun)
  expect(begun.filter((one) => !one.endsWith('-0'))).toEqual([])
})

test('deleting the cluster leaves nothing behind', async () => {
  await batch.muster('down', 'batch', '--yes', '--delete-data')
  expect(await instancesOf(readBed())).toEqual([])
})

/** Returns the distinct jobs that reported this. A fetch retried through a restarted cache may arrive twice. */
function jobsOf(kind: 'begun' | 'done'): readonly string[] {
  return [...new Set(origin.requests().flatMap((path) => path.split(`/${kind}/`)[1] ?? []))].toSorted()
}

async function campaignOf(machine: ClusterMachine): Promise<string | undefined> {
  return /CAMPAIGN='?(\w+)/.exec(await runIn(readBed(), machine, 'cat /etc/cernvm/environment.conf'))?.[1]
}
