import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { endDeployment } from '@muster/clusters/deploy/revise-deployment.ts'
import { dataLossOfDeletion } from '@muster/clusters/operations/data-loss.ts'
import { isNoOp } from '@muster/clusters/planning/deployment-steps.ts'
import { quoteShell } from '@muster/contexts/bootstrap/shell-quote.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { compareStrings } from '@muster/protocol/compare-strings.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import type { Checker } from '../checker.ts'
import type { RunningCoordinator } from '../coordinator.ts'
import { type Found, pollUntil } from '../poll.ts'
import { type DemoCluster, deploy, plan, type RunningCluster } from './demo-cluster.ts'
import type { ClusterMachine } from './machines.ts'
import { configuredUrl, fetchServerName, resolveAt, runAgentCommand, WORKER_FILE } from './probes.ts'

/** Dependencies of the cluster tour. */
export interface ClusterTourOptions {
  readonly api: ApiClient
  readonly demo: DemoCluster
  readonly coordinator: RunningCoordinator
  /** Restarts the coordinator on the same port. */
  readonly startCoordinator: () => Promise<RunningCoordinator>
  readonly binFolder: string
  readonly check: Checker
  readonly write: (line: string) => void
  readonly signal: AbortSignal
}

/** The tour's dependencies and the running cluster. */
interface TourState extends ClusterTourOptions {
  readonly running: RunningCluster
}

/** Target time for failing over to another instance of a service. */
const TARGET_MS = 5_000
const NAME = 'web.service.muster'
/** The head and one web server. No workers run until there are jobs. */
const INITIAL_MACHINES = 2
/** One agent per cloud. */
const AGENTS = 2
/** Lower than the maximum in `demo.yaml`. The first cloud has capacity for one worker. */
const MAX_WORKERS = 3
/** One more job than workers, so that one worker runs two. */
const JOBS = MAX_WORKERS + 1
/** Jobs run until this file appears in the queue folder. */
const DONE_FILE = 'ready'

/** Shows a cluster scaling up, healing and scaling down across two clouds while its coordinator is down. */
export async function runClusterTour(options: ClusterTourOptions): Promise<void> {
  options.write('\nCluster: deploy a queue head and its data server in the first of two clouds')
  const tour = { ...options, running: await options.demo.started }
  const isTogether = await eachSees(tour, INITIAL_MACHINES, INITIAL_MACHINES + AGENTS + 1)
  tour.check('both machines are up and see each other, the cloud agents and the coordinator', isTogether)
  await change(tour)
  await killCoordinator(tour)
  await submitJobs(tour)
  // Workers start in the second cloud in the meantime.
  await loseMachine(tour)
  await awaitWorkers(tour)
  await shrink(tour)
  const coordinator = await options.startCoordinator()
  try {
    await checkReasons(tour)
    await deleteCluster(tour)
  } finally {
    await coordinator.stop()
  }
}

async function change({ api, running, check, write, signal }: TourState): Promise<void> {
  write(`\nCluster: change the definition to at most ${MAX_WORKERS} workers`)
  const { definition, cluster } = running
  const services = definition.services.map((one) => (one.kind === 'scalable' ? { ...one, max: MAX_WORKERS } : one))
  const draft = await plan(running.client, { ...definition, services }, signal)
  check('the plan changes no machines', isNoOp(draft.steps))
  await deploy(running.client, draft, signal)
  const isKnown = async () => {
    const { clouds, revision } = await api.clusters.deployment(cluster.id, { signal })
    return clouds.every((cloud) => cloud.revision === revision) || undefined
  }
  check('both clouds have the new revision', (await pollUntil(isKnown, signal)) !== undefined)
  // Jobs that arrive before the fixed services are ready would open harbor although meadow has room.
  const isReady = async () => {
    const { status } = await api.clusters.deployment(cluster.id, { signal })
    return status.state === 'ready' || undefined
  }
  check('the cluster is ready', (await pollUntil(isReady, signal)) !== undefined)
}

async function killCoordinator(tour: TourState): Promise<void> {
  const { coordinator, check, write } = tour
  write('\nCluster: kill the coordinator (SIGKILL)')
  await coordinator.kill()
  check('the coordinator has exited', coordinator.hasEnded())
  check(
    'the machines detected the outage and still see each other',
    await eachSees(tour, INITIAL_MACHINES, INITIAL_MACHINES + AGENTS),
  )
}

async function submitJobs(tour: TourState): Promise<void> {
  const { running, check, write } = tour
  const job = `echo "$MACHINE"; until [ -e ${DONE_FILE} ]; do sleep 0.2; done`
  write(`\nCluster: submit ${JOBS} jobs`)
  write(`  $ ${running.queue.submit} ${JOBS} ${quoteShell(job)}`)
  await running.queue.add(JOBS, job)
  const worker = await waitForMachines(tour, { service: 'worker', cloud: 'meadow', count: 1 })
  check(`a worker started in meadow, which is now full${after(worker?.afterMs)}`, worker !== undefined)
  const web = await waitForMachines(tour, { service: 'web', cloud: 'harbor', count: 1 })
  check(`the cluster overflowed to harbor and started a data server there${after(web?.afterMs)}`, web !== undefined)
}

/** Waits until every worker runs a job. Joining is not enough, since a worker may not have its context yet. */
async function awaitWorkers({ running, check, signal }: TourState): Promise<void> {
  const found = await pollUntil(async () => {
    const workers = new Set(
      (await running.queue.startedJobs()).map(({ output }) => output).filter((name) => name !== ''),
    )
    return workers.size === MAX_WORKERS ? workers : undefined
  }, signal)
  check(`jobs are running on ${[...(found?.value ?? [])].sort().join(', ')}`, found !== undefined)
}

function waitForMachines(
  { running, signal }: TourState,
  { service, cloud, count }: { readonly service: string; readonly cloud: string; readonly count: number },
): Promise<Found<true> | undefined> {
  return pollUntil(async () => {
    const found = (await running.machines()).filter((one) => one.service === service && one.cloud === cloud)
    return found.length === count || undefined
  }, signal)
}

async function loseMachine(tour: TourState): Promise<void> {
  const { running, check, write, signal } = tour
  write(`\nCluster: check the worker's /${WORKER_FILE}, rendered from {{service.web.http}}`)
  const used = (await pollUntil(() => usedWeb(tour), signal))?.value
  check(`it points to the data server in ${used?.cloud ?? 'no cloud'}`, used !== undefined)
  if (used === undefined) return
  await checkResponse(tour, used)
  await print(tour, 'services')

  write(`\nCluster: kill the data server's machine in ${used.cloud} (SIGKILL)`)
  process.kill(used.pid, 'SIGKILL')
  const moved = await pollUntil(async () => {
    const web = await usedWeb(tour)
    return web === undefined || web.address === used.address ? undefined : web
  }, signal)
  check(
    `the worker's file now points to the server in ${moved?.value.cloud ?? 'no cloud'}${after(moved?.afterMs)}`,
    !!moved,
  )
  if (moved === undefined) return
  write(`         target ${TARGET_MS / 1000} s: ${moved.afterMs <= TARGET_MS ? 'met' : 'MISSED'}`)
  await checkResponse(tour, moved.value)
  const worker = await findWorker(tour)
  const addresses = worker === undefined ? [] : await resolveAt(worker, NAME)
  check(`${NAME} resolves to ${addresses.join(', ')}`, addresses.includes(moved.value.address))

  const isNew = (one: ClusterMachine) =>
    one.service === 'web' && one.cloud === used.cloud && one.generation > used.generation
  const healed = await pollUntil(async () => (await running.machines()).find(isNew), signal)
  check(`${used.cloud} launched a replacement machine${after(healed?.afterMs)}`, healed !== undefined)
  await print(tour, 'members')
}

async function shrink({ running, check, write, signal }: TourState): Promise<void> {
  write('\nCluster: let the jobs finish')
  await writeFile(join(running.queue.folder, DONE_FILE), '')
  const ended = await pollUntil(async () => {
    const jobs = await running.queue.startedJobs()
    return jobs.filter(({ isEnded }) => isEnded).length === JOBS ? jobs : undefined
  }, signal)
  const workers = new Set(ended?.value.map(({ output }) => output))
  check(`all ${JOBS} jobs ran, on ${workers.size} workers`, workers.size === MAX_WORKERS)
  const isSmall = async () => (await running.machines()).length === INITIAL_MACHINES || undefined
  const small = await pollUntil(isSmall, signal)
  check(`no workers remain, and harbor is empty${after(small?.afterMs)}`, small !== undefined)
}

/** Prints the scaling events that the agents buffered during the outage. */
async function checkReasons({ api, running, check, write, signal }: TourState): Promise<void> {
  write('\nCluster: restart the coordinator, which catches up on the events it missed')
  const learn = async () => {
    const entries = await api.clusters.log(running.cluster.id, { after: 0, signal })
    const reasons = entries.filter(({ text }) => /^(opened|closed|Scaling )/.test(text))
    // Each agent reports its own events.
    const isWhole = ['opened harbor', 'closed harbor'].every((start) =>
      reasons.some(({ text }) => text.startsWith(start)),
    )
    return isWhole && reasons.some(({ cloud }) => cloud === 'meadow') ? reasons : undefined
  }
  const learnt = await pollUntil(learn, signal)
  const inOrder = (learnt?.value ?? []).toSorted((one, other) => compareStrings(one.at, other.at))
  for (const { cloud, text } of inOrder) write(`    ${cloud}  ${text}`)
  check('the events explain why harbor was opened and closed', learnt !== undefined)
}

async function deleteCluster(tour: TourState): Promise<void> {
  const { api, running, check, write, signal } = tour
  write('\nCluster: delete the cluster, and the data on its head')
  const losses = dataLossOfDeletion(await api.clusters.deployment(running.cluster.id, { signal }))
  const deleteData = losses.map(({ machine }) => machine)
  await endDeployment(running.client, running.cluster, { signal, deleteData, now: systemClock.now() })
  const isEnded = async () => (await api.clusters.deployment(running.cluster.id, { signal })).state === 'ended'
  const ended = await pollUntil(async () => ((await isEnded()) ? true : undefined), signal)
  check(`both clouds report no remaining machines${after(ended?.afterMs)}`, ended !== undefined)
  check('no machine process is running', (await running.machines()).length === 0)
}

/**
 * Checks that the rendered URL reaches the given machine's server. Polls, because a new server can be selected before
 * it has finished starting.
 */
async function checkResponse(tour: TourState, machine: ClusterMachine): Promise<void> {
  const expected = `web-${machine.cloud}-0`
  const response = await pollUntil(async () => {
    const worker = await findWorker(tour)
    const url = worker === undefined ? undefined : await configuredUrl(worker)
    const name = url === undefined ? undefined : await fetchServerName(url, tour.signal)
    return name === expected ? name : undefined
  }, tour.signal)
  tour.check(`a GET to that address reaches ${expected}`, response !== undefined)
}

/** Returns the web machine that the worker's config file points to. */
async function usedWeb({ running }: TourState): Promise<ClusterMachine | undefined> {
  const all = await running.machines()
  const worker = all.find(isWatched)
  const url = worker === undefined ? undefined : await configuredUrl(worker)
  return all.find(({ service, address }) => service === 'web' && url === `http://${address}:${running.port}/`)
}

async function findWorker({ running }: TourState): Promise<ClusterMachine | undefined> {
  return (await running.machines()).find(isWatched)
}

/** Selects the single worker in the first cloud. */
function isWatched({ service, cloud }: ClusterMachine): boolean {
  return service === 'worker' && cloud === 'meadow'
}

async function eachSees({ running, signal }: TourState, machines: number, members: number): Promise<boolean> {
  const probe = async () => {
    const seen = await running.machines()
    return seen.length === machines && seen.every((one) => one.members === members) ? true : undefined
  }
  return (await pollUntil(probe, signal)) !== undefined
}

async function print(tour: TourState, command: string): Promise<void> {
  const worker = await findWorker(tour)
  if (worker === undefined) return
  tour.write(`  $ bin/muster-agent ${command} --root ${worker.root}`)
  for (const line of await runAgentCommand(tour.binFolder, command, worker)) tour.write(`    ${line}`)
}

function after(ms: number | undefined): string {
  return ms === undefined ? '' : `, after ${(ms / 1000).toFixed(1)} s`
}
