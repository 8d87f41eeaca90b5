import type { ApiClient } from '@muster/protocol/api/client.ts'
import { ALL_SCOPES } from '@muster/protocol/wire/accounts/accounts.ts'
import { createCommandLine } from '../cli/harness/command-line.ts'
import { type ConfiguredAgent, configureAgent } from '../clouds/configured-agent.ts'
import type { LxdCloud } from '../clouds/lxd/lxd-clouds.ts'
import { privateNetworkOf } from '../clouds/lxd/private-networks.ts'
import type { Ended } from '../program.ts'
import { forwardPort, OWN_NAMESPACE, startingIn } from '../rig/forward-port.ts'
import { signUp } from '../running/account.ts'
import { type Coordinator, startCoordinator } from '../running/coordinator.ts'
import { freePort } from '../running/free-port.ts'
import { until } from '../until.ts'
import type { Bed } from './bed.ts'

/** A coordinator, an agent for each cloud, and a person who uses them. */
export interface ClusterWorld extends AsyncDisposable {
  readonly api: ApiClient
  readonly coordinator: Pick<Coordinator, 'url' | 'kill' | 'start'>
  /** Runs `muster` to completion and forwards its progress output. @returns its results @throws if it fails */
  muster(...args: readonly string[]): Promise<string>
  /** The same, but silent and in this process, for polling. */
  musterJson(...args: readonly string[]): Promise<string>
  /** Writes a file for it. @returns its path */
  file(name: string, text: string): string
  /** The person's home folder, in which `muster` finds ssh keys and writes its ssh configuration. */
  readonly home: string
}

/** Machine flavors. Slurm gets one worker per CPU. Disks are in memory, so whatever a machine installs counts too. */
const FLAVORS = 'small 1 1GiB'
const FIRST_PORT = 4002
/** Machines that were killed are replaced sooner than usual. */
const SILENT_SECONDS = '30'
const START_LIMIT = { timeoutMs: 120_000 }

/** Starts the coordinator and the agents in the clouds' control network, and waits until both clouds can be used. */
export async function startClusterWorld(bed: Bed, report: (line: string) => void): Promise<ClusterWorld> {
  await using stack = new AsyncDisposableStack()
  const { namespace, address } = bed.control
  const port = await freePort()
  await forwardPort(stack, port, { clients: OWN_NAMESPACE, server: namespace })
  const coordinator = await startCoordinator({ port, meshAddress: address, start: startingIn(namespace) })
  stack.defer(() => coordinator.stop())
  const { api } = await signUp(coordinator.url)
  const { token } = await api.accounts.createToken({ name: 'cli', scopes: [...ALL_SCOPES], expiresInDays: 1 })
  const cli = stack.use(createCommandLine(coordinator.url))

  const env = { MUSTER_TOKEN: token, HOME: cli.folder }
  const muster = async (...args: readonly string[]) => {
    report(`$ muster ${args.join(' ')}`)
    const program = cli.start(args, { env })
    program.child.stderr?.on('data', (text: string) => report(text.trimEnd()))
    return resultsOf(args, await program.ended)
  }
  // Starting a process every two seconds would take half a CPU away from the machines.
  const musterJson = async (...args: readonly string[]) => resultsOf(args, await cli.run(args, { env }))

  await Promise.all(
    bed.clouds.map(async (cloud, index) => {
      const agent = stack.use(configureFor(cloud, bed, FIRST_PORT + index))
      const enrollment = agent.file('token', (await api.clouds.create({ name: cloud.name })).token)
      const enrolled = await agent.run('enroll', '--coordinator', coordinator.url, '--token-file', enrollment)
      if (enrolled.code !== 0) throw new Error(`the agent of ${cloud.name} cannot enroll:\n${enrolled.stderr}`)
      const running = agent.start()
      stack.defer(async () => void (await running.stop()))
      await until(`the offer of ${cloud.name}`, () => catalogOf(api, cloud.name), START_LIMIT)
    }),
  )
  const started = stack.move()
  return {
    ...{ api, coordinator, muster, musterJson, file: cli.file, home: cli.folder },
    [Symbol.asyncDispose]: () => started.disposeAsync(),
  }
}

function resultsOf(args: readonly string[], { code, stdout, stderr }: Omit<Ended, 'signal'>): string {
  if (code !== 0) throw new Error(`muster ${args.join(' ')} ended with ${code}:\n${stderr}`)
  return stdout
}

function configureFor(cloud: LxdCloud, { control, image, isBehindNat }: Bed, port: number): ConfiguredAgent {
  const { name, url, credentials, fingerprint } = cloud
  const networks = isBehindNat ? { network: privateNetworkOf(name), public_network: name } : {}
  return configureAgent(
    () => ({
      driver: 'incus',
      keys: { default_image: image, listen: `/ip4/${control.address}/tcp/${port}`, silent_seconds: SILENT_SECONDS },
      section: {
        endpoint: url,
        project: name,
        credentials,
        fingerprint,
        image_servers: 'none',
        flavors: FLAVORS,
        ...networks,
      },
    }),
    startingIn(control.namespace),
  )
}

async function catalogOf(api: ApiClient, name: string) {
  const [cloud] = (await api.clouds.list({ name })).items
  return await api.clouds.catalog(cloud?.id ?? '').catch(() => undefined)
}
