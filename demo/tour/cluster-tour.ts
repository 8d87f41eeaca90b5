import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { compareStrings } from '@muster/protocol/compare-strings.ts'
import type { ClusterMachine } from '../cluster/machines.ts'
import { DemoError } from '../demo-error.ts'
import type { Tour } from './checker.ts'

/** The first cloud has capacity for one worker, so the second one overflows. */
const WORKERS = 2
const IDLE_SECONDS = 20

/** Occupies a whole worker until the tour creates `finish`. It records each of its starts, and its end. */
const JOB = `#!/bin/sh
#SBATCH --cpus-per-task=2 --output=/dev/null
echo "$SLURMD_NODENAME" >>starts
until [ -e finish ]; do sleep 0.5; done
touch "done-$SLURM_ARRAY_TASK_ID"
`

/** Shows the cluster growing into a second cloud, healing and shrinking, and then deletes it. */
export async function runClusterTour(tour: Tour): Promise<void> {
  await (tour.slurm.site === undefined ? scaleByHand(tour) : scaleWithQueue(tour))
  tour.write('\n# Delete the cluster')
  await tour.perform('muster down --yes')
  await tour.waitFor('no machine is running', async () => (await tour.cluster.machines()).length === 0)
}

async function scaleWithQueue(tour: Tour): Promise<void> {
  const { cli, perform, waitFor, write } = tour
  const folder = join(tour.temporary, 'jobs')
  const readStarts = async () => (await readFile(join(folder, 'starts'), 'utf8').catch(() => '')).match(/\S+/g) ?? []
  await shortenIdleTimeout(tour)
  await killCoordinator(tour)

  write('\n# Submit more jobs than the first cloud has capacity for')
  await mkdir(folder)
  await writeFile(join(folder, 'job.sh'), JOB)
  await perform(`sbatch --array=1-${WORKERS} job.sh`, folder)
  await waitForOverflow(tour)
  await waitFor('each worker runs a job', async () => new Set(await readStarts()).size >= WORKERS)
  await cli.show('squeue --format="%.6i %.9T %N"')

  await killWorker(tour)
  await waitFor('its job has started again', async () => (await readStarts()).length > WORKERS)

  write('\n# Let the jobs finish')
  await writeFile(join(folder, 'finish'), '')
  const countDone = async () => (await readdir(folder)).filter((name) => name.startsWith('done-')).length
  await waitFor('every job has completed', async () => (await countDone()) === WORKERS)
  await waitFor('no workers remain', async () => (await listWorkers(tour)).length === 0)

  await restartCoordinator(tour)
  await showScalingEvents(tour)
}

async function scaleByHand(tour: Tour): Promise<void> {
  const scale = (count: number) => tour.perform(`muster cluster scale demo worker=${count} --yes`)
  tour.write('\n# Request more workers than the first cloud has capacity for')
  await scale(WORKERS)
  await waitForOverflow(tour)
  await killCoordinator(tour)
  await killWorker(tour)
  await restartCoordinator(tour)
  await scale(1)
  await tour.waitFor('one worker remains', async () => (await listWorkers(tour)).length === 1)
}

async function shortenIdleTimeout({ cluster, perform, write }: Tour): Promise<void> {
  write(`\n# Change the definition, so that idle workers are deleted after ${IDLE_SECONDS} s`)
  const text = await readFile(cluster.definitionFile, 'utf8')
  await writeFile(cluster.definitionFile, text.replace(/idleSeconds: \d+/, `idleSeconds: ${IDLE_SECONDS}`))
  await perform('muster up --yes')
}

async function killCoordinator({ coordinator, write }: Tour): Promise<void> {
  write('\n# Kill the coordinator. The cluster does not depend on it')
  write(`$ kill -9 ${coordinator.program().pid}`)
  await coordinator.program().kill()
}

async function restartCoordinator({ coordinator, account, waitFor, write, signal }: Tour): Promise<void> {
  write('\n# Restart the coordinator')
  await coordinator.restart()
  await waitFor('both clouds are online', async () =>
    (await account.api.clouds.list({ signal })).items.every(({ isOnline }) => isOnline),
  )
}

function waitForOverflow(tour: Tour): Promise<void> {
  return tour.waitFor('meadow is full, and the cluster overflowed to harbor', async () => {
    const clouds = (await listWorkers(tour)).map(({ cloud }) => cloud)
    return clouds.includes('meadow') && clouds.includes('harbor')
  })
}

async function killWorker(tour: Tour): Promise<void> {
  tour.write('\n# Kill a worker, as a power failure would')
  const before = await listWorkers(tour)
  const victim = before.find(({ cloud }) => cloud === 'meadow')
  if (victim === undefined) throw new DemoError('tour-failed', 'There is no worker in meadow')
  tour.write(`$ kill -9 ${victim.pid}`)
  process.kill(victim.pid, 'SIGKILL')
  await tour.waitFor('a replacement has joined', async () =>
    (await listWorkers(tour)).some((worker) => !before.some(({ pid }) => pid === worker.pid)),
  )
}

/** Prints the events that the cloud agents buffered during the outage. */
async function showScalingEvents({ account, cluster, waitFor, write, signal }: Tour): Promise<void> {
  const read = () => account.api.clusters.log(cluster.id, { after: 0, signal })
  await waitFor('it has the events that it missed', async () => {
    const emptied = (await read()).filter(({ text }) => /^Scaling worker \d+ → 0/.test(text))
    return ['meadow', 'harbor'].every((name) => emptied.some(({ cloud }) => cloud === name))
  })
  for (const { cloud, text } of (await read()).toSorted((one, other) => compareStrings(one.at, other.at)))
    if (text.startsWith('Scaling ')) write(`  ${cloud}  ${text}`)
}

async function listWorkers({ cluster }: Tour): Promise<readonly ClusterMachine[]> {
  return (await cluster.machines()).filter(({ service }) => service === 'worker')
}
