import { join } from 'node:path'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import { type CloudHere, createCloudHere } from '../clouds/cloud-agent.ts'
import { openTestClient } from '../owner.ts'
import type { RunningProgram } from '../program.ts'
import { signUp } from '../running/account.ts'
import { type Coordinator, startCoordinator } from '../running/coordinator.ts'
import { until } from '../until.ts'

/** A coordinator and two clouds, all of them processes that can be killed and started again. */
export interface KillWorld extends AsyncDisposable {
  /** Signed in as the owner of clouds and clusters, also after a restart of the coordinator. */
  readonly api: ApiClient
  readonly client: OwnerClient
  readonly coordinator: Coordinator
  readonly clouds: readonly KillCloud[]
}

/** A cloud whose agent can be killed. */
export interface KillCloud {
  readonly name: string
  readonly here: CloudHere
  /** Contains one folder per machine. */
  readonly machines: string
  /** The current agent process. */
  program(): RunningProgram
  /** Combined output of all its agent processes so far. */
  output(): string
  /** `kill -9` for the agent, which is started again at once. */
  restart(): Promise<void>
}

const CLOUDS = ['north', 'south'] as const
/** Lists instances often, so that the loss of a machine that never joined is detected quickly. */
const SETTINGS = ['list_every_seconds = 2']

/** The machine may be busy with other tests. */
const START_LIMIT = { timeoutMs: 120_000 }

/** Starts everything. If one part fails to start, the others are stopped. */
export async function startKillWorld(): Promise<KillWorld> {
  await using stack = new AsyncDisposableStack()
  const coordinator = await startCoordinator()
  stack.defer(() => coordinator.stop())
  const { api } = await signUp(coordinator.url)
  const client = await openTestClient(api)
  await publishContexts(api)
  const clouds = await Promise.all(
    CLOUDS.map(async (name) => startCloud(name, stack.use(await createCloudHere(SETTINGS)), coordinator, api)),
  )
  const started = stack.move()
  return { api, client, coordinator, clouds, [Symbol.asyncDispose]: () => started.disposeAsync() }
}

/** `head` in one version, `worker` in two. */
async function publishContexts({ contexts }: ApiClient): Promise<void> {
  const version = (number: number) =>
    ({ note: '', format: 'plain', body: `[cernvm]\nenvironment=VERSION=${number}\n` }) as const
  await contexts.create({ name: 'head', description: '', ...version(1) })
  const { value: worker, etag } = await contexts.create({ name: 'worker', description: '', ...version(1) })
  await contexts.saveVersion(worker.id, version(2), etag)
}

async function startCloud(name: string, here: CloudHere, { url }: Coordinator, api: ApiClient): Promise<KillCloud> {
  const enrolled = await here.enroll(url, (await api.clouds.create({ name })).token)
  if (enrolled.code !== 0) throw new Error(`the agent of ${name} could not enroll:\n${enrolled.stderr}`)
  let program = here.start()
  let former = ''
  const output = () => former + program.stdout() + program.stderr()
  await until(
    `the offer of ${name}`,
    async () => {
      const [cloud] = (await api.clouds.list({ name })).items
      return await api.clouds.catalog(cloud?.id ?? '').catch(() => undefined)
    },
    START_LIMIT,
  )
  return {
    name,
    here,
    machines: join(here.folder, 'machines'),
    program: () => program,
    output,
    async restart() {
      await program.stop('SIGKILL')
      former = `${output()}KILLED\n`
      program = here.start()
    },
  }
}
