import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { changesNothing } from '@muster/clusters/planning/deployment-steps.ts'
import { quoteShell } from '@muster/contexts/bootstrap/shell-quote.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { compareStrings } from '@muster/protocol/compare-strings.ts'
import type { RunningCoordinator } from '../coordinator.ts'
import type { Judge } from '../judge.ts'
import { type Found, lookFor } from '../wait.ts'
import { type DemoCluster, deploy, plan, type RunningCluster } from './demo-cluster.ts'
import type { ClusterMachine } from './machines.ts'
import { agentSays, askWeb, configuredUrl, resolveAt, WORKER_FILE } from './sight.ts'

/** Dependencies of this part of the tour. */
export interface ClusterShow {
  readonly api: ApiClient
  readonly demo: DemoCluster
  readonly coordinator: RunningCoordinator
  /** Starts it again where it was. */
  readonly startCoordinator: () => Promise<RunningCoordinator>
  readonly binFolder: string
  readonly judge: Judge
  readonly write: (line: string) => void
  readonly signal: AbortSignal
}

/** The same with the cluster. */
interface Scene extends ClusterShow {
  readonly running: RunningCluster
}

/** A service that moves is found again within this time. */
const TARGET_MS = 5_000
const NAME = 'web.service.muster'
/** The head and a web server: there is no worker without jobs. */
const FIRST_MACHINES = 2
/** The agents of both clouds. */
const AGENTS = 2
/** Fewer than in `demo.yaml`. The first cloud has room for one of them. */
const MOST_WORKERS = 3
/** One more than workers, so that one of them has to run two. */
const JOBS = MOST_WORKERS + 1
/** Jobs compute until this file is in the folder of the queue. */
const LAST_FILE = 'ready'

/** Shows a cluster that follows its queue over two clouds, without its coordinator: it grows, heals and shrinks. */
export async function showCluster(show: ClusterShow): Promise<void> {
  show.write('\nCluster: the head of a queue with its data server, in the first of two clouds')
  const scene = { ...show, running: await show.demo.started }
  const isTogether = await eachSees(scene, FIRST_MACHINES, FIRST_MACHINES + AGENTS + 1)
  scene.judge('both have come, and see each other, the cloud agents and the coordinator', isTogether)
  await change(scene)
  await killCoordinator(scene)
  await submitJobs(scene)
  // Workers come there meanwhile.
  await loseMachine(scene)
  await awaitWorkers(scene)
  await shrink(scene)
  const coordinator = await show.startCoordinator()
  try {
    await tellReasons(scene)
    await deleteCluster(scene)
  } finally {
    await coordinator.stop()
  }
}

async function change({ api, running, judge, write, signal }: Scene): Promise<void> {
  write(`\nCluster: its definition is changed to at most ${MOST_WORKERS} workers`)
  const { definition, cluster } = running
  const services = definition.services.map((one) => (one.kind === 'scalable' ? { ...one, max: MOST_WORKERS } : one))
  const draft = await plan(api, { ...definition, services }, signal)
  judge('the plan leaves all machines as they are', changesNothing(draft.steps))
  await deploy(api, draft, signal)
  const isKnown = async () => {
    const { clouds, revision } = await api.clusters.deployment(cluster.id, { signal })
    return clouds.every((cloud) => cloud.revision === revision) || undefined
  }
  judge('both clouds know it', (await lookFor(isKnown, signal)) !== undefined)
}

async function killCoordinator(scene: Scene): Promise<void> {
  const { coordinator, judge, write } = scene
  write('\nCluster: the coordinator is killed (SIGKILL)')
  await coordinator.kill()
  judge('it is gone', coordinator.hasEnded())
  judge(
    'the machines have noticed, and still have each other',
    await eachSees(scene, FIRST_MACHINES, FIRST_MACHINES + AGENTS),
  )
}

async function submitJobs(scene: Scene): Promise<void> {
  const { running, judge, write } = scene
  const job = `echo "$MACHINE"; until [ -e ${LAST_FILE} ]; do sleep 0.2; done`
  write(`\nCluster: ${JOBS} jobs are submitted`)
  write(`  $ ${running.queue.submit} ${JOBS} ${quoteShell(job)}`)
  await running.queue.add(JOBS, job)
  const worker = await lookForMachines(scene, { service: 'worker', cloud: 'meadow', count: 1 })
  judge(`a worker has come in meadow, which is full now${after(worker?.afterMs)}`, worker !== undefined)
  const web = await lookForMachines(scene, { service: 'web', cloud: 'harbor', count: 1 })
  judge(`harbor is used, too: it has got a data server${after(web?.afterMs)}`, web !== undefined)
}

/** A worker that has joined may not have its context yet: it works once it has a job. */
async function awaitWorkers({ running, judge, signal }: Scene): Promise<void> {
  const found = await lookFor(async () => {
    const workers = new Set((await running.queue.begun()).map(({ output }) => output).filter((name) => name !== ''))
    return workers.size === MOST_WORKERS ? workers : undefined
  }, signal)
  judge(`jobs run on ${[...(found?.value ?? [])].sort().join(', ')}`, found !== undefined)
}

function lookForMachines(
  { running, signal }: Scene,
  { service, cloud, count }: { readonly service: string; readonly cloud: string; readonly count: number },
): Promise<Found<true> | undefined> {
  return lookFor(async () => {
    const found = (await running.machines()).filter((one) => one.service === service && one.cloud === cloud)
    return found.length === count || undefined
  }, signal)
}

async function loseMachine(scene: Scene): Promise<void> {
  const { running, judge, write, signal } = scene
  write(`\nCluster: the worker's /${WORKER_FILE}, by a context with {{service.web.http}}`)
  const used = (await lookFor(() => usedWeb(scene), signal))?.value
  judge(`names the data server in ${used?.cloud ?? 'no cloud'}`, used !== undefined)
  if (used === undefined) return
  await judgeAnswer(scene, used)
  await print(scene, 'services')

  write(`\nCluster: the machine in ${used.cloud} that has it is lost (SIGKILL)`)
  process.kill(used.pid, 'SIGKILL')
  const moved = await lookFor(async () => {
    const web = await usedWeb(scene)
    return web === undefined || web.address === used.address ? undefined : web
  }, signal)
  judge(`the worker's file names the one in ${moved?.value.cloud ?? 'no cloud'}${after(moved?.afterMs)}`, !!moved)
  if (moved === undefined) return
  write(`         target ${TARGET_MS / 1000} s: ${moved.afterMs <= TARGET_MS ? 'met' : 'MISSED'}`)
  await judgeAnswer(scene, moved.value)
  const worker = await findWorker(scene)
  const addresses = worker === undefined ? [] : await resolveAt(worker, NAME)
  judge(`the name ${NAME} is ${addresses.join(', ')}`, addresses.includes(moved.value.address))

  const isNew = (one: ClusterMachine) =>
    one.service === 'web' && one.cloud === used.cloud && one.generation > used.generation
  const healed = await lookFor(async () => (await running.machines()).find(isNew), signal)
  judge(`${used.cloud} has made a new machine${after(healed?.afterMs)}`, healed !== undefined)
  await print(scene, 'members')
}

async function shrink({ running, judge, write, signal }: Scene): Promise<void> {
  write('\nCluster: the jobs come to their end')
  await writeFile(join(running.queue.folder, LAST_FILE), '')
  const ended = await lookFor(async () => {
    const jobs = await running.queue.begun()
    return jobs.filter(({ isEnded }) => isEnded).length === JOBS ? jobs : undefined
  }, signal)
  const workers = new Set(ended?.value.map(({ output }) => output))
  judge(`all ${JOBS} have run, on ${workers.size} workers`, workers.size === MOST_WORKERS)
  const isSmall = async () => (await running.machines()).length === FIRST_MACHINES || undefined
  const small = await lookFor(isSmall, signal)
  judge(`no worker is left, and nothing in harbor${after(small?.afterMs)}`, small !== undefined)
}

/** Each change of the size, as the agents have kept it for the coordinator. */
async function tellReasons({ api, running, judge, write, signal }: Scene): Promise<void> {
  write('\nCluster: the coordinator is back, and learns what has happened and why')
  const learn = async () => {
    const entries = await api.clusters.log(running.cluster.id, 0, { signal })
    const reasons = entries.filter(({ text }) => /^(opened|closed|the queue needs)/.test(text))
    // Each agent tells its part.
    const isWhole = ['opened harbor', 'closed harbor'].every((start) =>
      reasons.some(({ text }) => text.startsWith(start)),
    )
    return isWhole && reasons.some(({ cloud }) => cloud === 'meadow') ? reasons : undefined
  }
  const learnt = await lookFor(learn, signal)
  const inOrder = (learnt?.value ?? []).toSorted((one, other) => compareStrings(one.at, other.at))
  for (const { cloud, text } of inOrder) write(`    ${cloud}  ${text}`)
  judge('it knows why harbor was used, and why no longer', learnt !== undefined)
}

async function deleteCluster(scene: Scene): Promise<void> {
  const { api, running, judge, write, signal } = scene
  write('\nCluster: it is deleted')
  await api.clusters.undeploy(running.cluster.id, [], { signal })
  const isEnded = async () => (await api.clusters.deployment(running.cluster.id, { signal })).state === 'ended'
  const ended = await lookFor(async () => ((await isEnded()) ? true : undefined), signal)
  judge(`both clouds say that nothing of it is left${after(ended?.afterMs)}`, ended !== undefined)
  judge('no machine of it runs', (await running.machines()).length === 0)
}

/**
 * Whether what answers by the rendered configuration is the server of that machine. One that has just come may still be
 * starting: it is named when there is no better one.
 */
async function judgeAnswer(scene: Scene, machine: ClusterMachine): Promise<void> {
  const expected = `web-0@${machine.cloud}`
  const answer = await lookFor(async () => {
    const worker = await findWorker(scene)
    const url = worker === undefined ? undefined : await configuredUrl(worker)
    const name = url === undefined ? undefined : await askWeb(url, scene.signal)
    return name === expected ? name : undefined
  }, scene.signal)
  scene.judge(`a GET to the address in it is answered by ${expected}`, answer !== undefined)
}

/** The machine whose data server the worker's file names. */
async function usedWeb({ running }: Scene): Promise<ClusterMachine | undefined> {
  const all = await running.machines()
  const worker = all.find(isWatched)
  const url = worker === undefined ? undefined : await configuredUrl(worker)
  return all.find(({ service, address }) => service === 'web' && url === `http://${address}:${running.port}/`)
}

async function findWorker({ running }: Scene): Promise<ClusterMachine | undefined> {
  return (await running.machines()).find(isWatched)
}

/** The one worker that the first cloud has room for. */
function isWatched({ service, cloud }: ClusterMachine): boolean {
  return service === 'worker' && cloud === 'meadow'
}

async function eachSees({ running, signal }: Scene, machines: number, members: number): Promise<boolean> {
  const look = async () => {
    const seen = await running.machines()
    return seen.length === machines && seen.every((one) => one.members === members) ? true : undefined
  }
  return (await lookFor(look, signal)) !== undefined
}

async function print(scene: Scene, command: string): Promise<void> {
  const worker = await findWorker(scene)
  if (worker === undefined) return
  scene.write(`  $ bin/muster-agent ${command} --root ${worker.root}`)
  for (const line of await agentSays(scene.binFolder, command, worker)) scene.write(`    ${line}`)
}

function after(ms: number | undefined): string {
  return ms === undefined ? '' : `, after ${(ms / 1000).toFixed(1)} s`
}
