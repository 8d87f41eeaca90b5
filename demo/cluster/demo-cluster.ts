import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { decodeClusterFile } from '@muster/clusters/definition/definition-file.ts'
import { type DeploymentDraft, draftDeployment, startDeployment } from '@muster/clusters/deploy/deploy-cluster.ts'
import { packParcel } from '@muster/clusters/deploy/parcel.ts'
import { ApiError } from '@muster/protocol/api/api-error.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { Cluster, NewCluster } from '@muster/protocol/wire/clusters.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { freePort } from '../free-port.ts'
import { type JobQueue, openQueue } from '../queue/queue.ts'
import type { WorldAccount } from '../seed.ts'
import { lookFor } from '../wait.ts'
import { WorldError } from '../world-error.ts'
import { startCloud } from './cloud.ts'
import { type ClusterMachine, findMachines } from './machines.ts'

/** The cluster once it is deployed; its machines may still be on their way. */
export interface RunningCluster {
  readonly cluster: Cluster
  /** As it was deployed. */
  readonly definition: NewCluster
  readonly queue: JobQueue
  /** Of the web servers. */
  readonly port: number
  machines(): Promise<readonly ClusterMachine[]>
}

/** Two clouds and a cluster over both, while they are made and afterwards. */
export interface DemoCluster {
  /** Rejects when it cannot be made. */
  readonly started: Promise<RunningCluster>
  /** Ends everything of it, also what is still being started. */
  stop(): Promise<void>
}

/** Dependencies of `createDemoCluster`. */
export interface DemoClusterOptions {
  readonly account: Pick<WorldAccount, 'api' | 'inSession'>
  readonly binFolder: string
  readonly folder: string
  /** Of the jobs; people type its path. */
  readonly queueFolder: string
  readonly signal: AbortSignal
}

/** Port at the own address of each machine where its agent answers names. */
export const DNS_PORT = 5300
/** Where the web servers listen if that is free. */
const PREFERRED_PORT = 8088
/** As in `demo.yaml`. */
const CLUSTER_NAME = 'demo'
const CLOUDS = ['meadow', 'harbor'] as const
/** By the names that `demo.yaml` uses. */
const CONTEXTS = [
  { name: 'demo-web', file: 'web.context', description: 'A web server with the data of jobs' },
  { name: 'demo-worker', file: 'worker.context', description: 'Runs jobs, with the data of the best web server' },
] as const

/** Starts two clouds of this computer, and deploys the cluster of `demo.yaml` on them. */
export function createDemoCluster(options: DemoClusterOptions): DemoCluster {
  const stop = new AbortController()
  const signal = AbortSignal.any([options.signal, stop.signal])
  const running: { stop(): Promise<void> }[] = []
  const started = startAll({ ...options, signal }, running)
  started.catch(() => undefined)
  return {
    started,
    async stop() {
      stop.abort(new DOMException('the cluster is ended', 'AbortError'))
      await started.catch(() => undefined)
      await Promise.all(running.map((one) => one.stop()))
    },
  }
}

async function startAll(options: DemoClusterOptions, running: { stop(): Promise<void> }[]): Promise<RunningCluster> {
  const { folder, queueFolder, signal } = options
  const { api } = options.account
  const queue = await openQueue(queueFolder)
  const port = await freePort(PREFERRED_PORT)
  const starts = CLOUDS.map(async (name) => {
    const cloud = await startCloud({ ...options, folder: join(folder, name), name, webPort: port })
    running.push(cloud)
    return cloud
  })
  // All that was started is known only when nothing is being started any more.
  await Promise.allSettled(starts)
  const clouds = await Promise.all(starts)
  await publishContexts(api)
  await untilOffered(api, signal)
  const definition = await readDefinition(port, queue.report)
  const cluster = await deploy(api, await plan(api, definition, signal), signal)
  return { cluster, definition, queue, port, machines: () => findMachines(clouds) }
}

/** Says what deploying the definition would do; nothing changes yet. */
export function plan(
  api: ApiClient,
  { name, ...definition }: NewCluster,
  signal: AbortSignal,
): Promise<DeploymentDraft> {
  return draftDeployment(api, { name, definition }, { signal, now: systemClock.now() })
}

/** Deploys the cluster, or changes the one that runs. */
export async function deploy(api: ApiClient, draft: DeploymentDraft, signal: AbortSignal): Promise<Cluster> {
  const open = async () => {
    throw new WorldError('cloud-failed', 'A context of the cluster is sealed')
  }
  const pack = { definition: draft.definition, previous: undefined, open, random: systemRandom, signal }
  // A cluster that runs keeps its contexts and secrets.
  const contents = draft.deployment?.state === 'running' ? undefined : await packParcel(api, pack)
  return (await startDeployment(api, draft, { contents, clients: [] }, { signal })).cluster
}

/** The agents have to tell first what can be had. */
async function untilOffered(api: ApiClient, signal: AbortSignal): Promise<void> {
  const hasOffer = async (name: string) => {
    const [cloud] = (await api.clouds.list({ name, signal })).items
    if (cloud?.isOnline !== true) return false
    return api.clouds.offer(cloud.id, { signal }).then(
      () => true,
      (error: unknown) => {
        if (error instanceof ApiError && error.code === 'no-offer') return false
        throw error
      },
    )
  }
  for (const name of CLOUDS) {
    const found = await lookFor(async () => ((await hasOffer(name)) ? true : undefined), signal)
    if (found === undefined) throw new WorldError('cloud-failed', `The cloud ${name} offers nothing`)
  }
}

async function publishContexts({ contexts }: ApiClient): Promise<void> {
  for (const { name, file, description } of CONTEXTS) {
    if ((await contexts.list({ name })).items.length > 0) continue
    const body = await readFile(join(import.meta.dirname, file), 'utf8')
    await contexts.create({ name, description, format: 'plain', body, note: 'as shipped' })
  }
}

/** The definition as shipped, with a port that is free here, and the program that tells the queue. */
async function readDefinition(port: number, report: string): Promise<NewCluster> {
  const file = join(import.meta.dirname, 'demo.yaml')
  const { cluster } = decodeClusterFile(await readFile(file, 'utf8'))
  if (cluster?.name !== CLUSTER_NAME) throw new WorldError('cloud-failed', `${file} is no usable definition`)
  const services = cluster.services.map(({ provides, demand, ...rest }) => ({
    ...rest,
    ...(provides === undefined ? {} : { provides: provides.map((one) => ({ ...one, port })) }),
    ...(demand === undefined ? {} : { demand: { ...demand, command: [report] } }),
  }))
  return { ...cluster, services }
}
