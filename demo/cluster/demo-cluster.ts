import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { decodeClusterFile } from '@muster/clusters/definition/parse-definition.ts'
import {
  type DeploymentDraft,
  draftDeployment,
  packDraft,
  startDeployment,
} from '@muster/clusters/deploy/deploy-cluster.ts'
import { ApiError } from '@muster/protocol/api/api-error.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import type { Cluster, NewCluster } from '@muster/protocol/wire/clusters/clusters.ts'
import { findFreePort } from '@muster/runtime/http/free-port.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { DemoError } from '../demo-error.ts'
import { pollUntil } from '../poll.ts'
import { type JobQueue, openQueue } from '../queue/queue.ts'
import type { DemoAccount } from '../seed.ts'
import { startCloud } from './cloud.ts'
import { type ClusterMachine, findMachines } from './machines.ts'

/** The deployed demo cluster. Its machines may still be starting. */
export interface RunningCluster {
  readonly cluster: Cluster
  /** The client that deployed it. */
  readonly client: OwnerClient
  /** The deployed definition. */
  readonly definition: NewCluster
  readonly queue: JobQueue
  /** Port of the web servers. */
  readonly port: number
  machines(): Promise<readonly ClusterMachine[]>
}

/** Handle for the two demo clouds and their cluster. */
export interface DemoCluster {
  /** Rejects if the cluster fails to start. */
  readonly started: Promise<RunningCluster>
  /** Stops everything, including parts that are still starting. */
  stop(): Promise<void>
}

/** Dependencies of `createDemoCluster`. */
export interface DemoClusterOptions {
  readonly account: Pick<DemoAccount, 'api' | 'client' | 'inSession'>
  readonly binFolder: string
  readonly folder: string
  /** Folder of the job queue. Users type this path. */
  readonly queueFolder: string
  /** How many jobs to submit at the start. */
  readonly jobs: number
  readonly signal: AbortSignal
}

/** Port of each machine's DNS resolver, on its own loopback address. */
export const DNS_PORT = 5300
/** Port for the web servers, if it is free. */
const PREFERRED_PORT = 8088
/** Must match `demo.yaml`. */
const CLUSTER_NAME = 'demo'
const CLOUDS = [
  { name: 'meadow', price: 0.18 },
  { name: 'harbor', price: 0.42 },
] as const
/** The contexts that `demo.yaml` references. */
const CONTEXTS = [
  { name: 'demo-web', file: 'web.context', description: 'Web server that provides input data for jobs' },
  {
    name: 'demo-worker',
    file: 'worker.context',
    description: 'Worker that reads job data from the best available web server',
  },
] as const

/** Starts two local clouds and deploys `demo.yaml` to them. */
export function createDemoCluster(options: DemoClusterOptions): DemoCluster {
  const stop = new AbortController()
  const signal = AbortSignal.any([options.signal, stop.signal])
  const running: { stop(): Promise<void> }[] = []
  const started = startAll({ ...options, signal }, running)
  started.catch(() => undefined)
  return {
    started,
    async stop() {
      stop.abort(new DOMException('the cluster was stopped', 'AbortError'))
      await started.catch(() => undefined)
      await Promise.all(running.map((one) => one.stop()))
    },
  }
}

async function startAll(options: DemoClusterOptions, running: { stop(): Promise<void> }[]): Promise<RunningCluster> {
  const { folder, queueFolder, signal } = options
  const { api, client } = options.account
  const queue = await openQueue(queueFolder)
  if (options.jobs > 0) await queue.add(options.jobs)
  const port = await findFreePort(PREFERRED_PORT, '0.0.0.0')
  const starts = CLOUDS.map(async ({ name, price }) => {
    const cloud = await startCloud({ ...options, folder: join(folder, name), name, price, webPort: port })
    running.push(cloud)
    return cloud
  })
  // Wait for every start to settle, so that `running` is complete even if one fails.
  await Promise.allSettled(starts)
  const clouds = await Promise.all(starts)
  await publishContexts(api)
  await waitForCatalogs(api, signal)
  const definition = await readDefinition(port, queue.report)
  const cluster = await deploy(client, await plan(client, definition, signal), signal)
  return { cluster, client, definition, queue, port, machines: () => findMachines(clouds) }
}

/** Plans a deployment without applying it. */
export function plan(
  client: OwnerClient,
  { name, ...definition }: NewCluster,
  signal: AbortSignal,
): Promise<DeploymentDraft> {
  return draftDeployment(client, { name, definition }, { signal, now: systemClock.now() })
}

/** Deploys the cluster, or updates it if it is running. */
export async function deploy(client: OwnerClient, draft: DeploymentDraft, signal: AbortSignal): Promise<Cluster> {
  const open = async () => {
    throw new DemoError('cloud-failed', 'The cluster uses a sealed context')
  }
  const contents = await packDraft(client, draft, { open, random: systemRandom, signal })
  return (await startDeployment(client, draft, { contents }, { signal, now: systemClock.now() })).cluster
}

/** Waits until both agents have reported their catalogs, which planning requires. */
async function waitForCatalogs(api: ApiClient, signal: AbortSignal): Promise<void> {
  const hasCatalog = async (name: string) => {
    const [cloud] = (await api.clouds.list({ name, signal })).items
    if (cloud?.isOnline !== true) return false
    return api.clouds.catalog(cloud.id, { signal }).then(
      () => true,
      (error: unknown) => {
        if (error instanceof ApiError && error.code === 'no-catalog') return false
        throw error
      },
    )
  }
  for (const { name } of CLOUDS) {
    const found = await pollUntil(async () => ((await hasCatalog(name)) ? true : undefined), signal)
    if (found === undefined) throw new DemoError('cloud-failed', `The cloud ${name} did not report its catalog`)
  }
}

async function publishContexts({ contexts }: ApiClient): Promise<void> {
  for (const { name, file, description } of CONTEXTS) {
    if ((await contexts.list({ name })).items.length > 0) continue
    const body = await readFile(join(import.meta.dirname, file), 'utf8')
    await contexts.create({ name, description, format: 'plain', body, note: 'built-in sample' })
  }
}

/** Reads `demo.yaml` and fills in a free port and the path of the queue's report script. */
async function readDefinition(port: number, report: string): Promise<NewCluster> {
  const file = join(import.meta.dirname, 'demo.yaml')
  const { cluster } = decodeClusterFile(await readFile(file, 'utf8'))
  if (cluster?.name !== CLUSTER_NAME) throw new DemoError('cloud-failed', `${file} is not a valid definition`)
  const services = cluster.services.map(({ provides, demand, ...rest }) => ({
    ...rest,
    ...(provides === undefined ? {} : { provides: provides.map((one) => ({ ...one, port })) }),
    ...(demand === undefined ? {} : { demand: { ...demand, command: [report] } }),
  }))
  return { ...cluster, services }
}
