import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { ConnectResult, type GatewayProgram } from '@muster/clouds/cloud/gateway-setup.ts'
import type { DriverSettings } from '@muster/clouds/cloud/infrastructure.ts'
import { formatSettings } from '@muster/clouds/drivers/driver.ts'
import { findFreePort } from '@muster/clouds/hypervisors/free-port.ts'
import { HOST_ADDRESS, VmError } from '@muster/clouds/hypervisors/hypervisor.ts'
import { verifiedAgentPin } from '@muster/clusters/deploy/agent-pins.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { allItems } from '@muster/protocol/api/paging.ts'
import { coordinatorIdentity } from '@muster/protocol/api/pinned-url.ts'
import { joinEnrollmentToken } from '@muster/protocol/orders/keyring-pin.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { Bootstrapped } from '@muster/protocol/wire/coordinator/bootstrap.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { openOwnerClient } from '../auth/owner-client.ts'
import { openServer } from '../auth/server.ts'
import { signInAndLink } from '../auth/sign-in.ts'
import { CliError } from '../cli-error.ts'
import { findCatalog } from '../clouds/cloud.ts'
import type { CliDeps } from '../deps.ts'
import { filesOf, LOCAL, type LocalGateway, readLocalGateway, saveLocalGateway } from '../local/layout.ts'
import {
  decodeOutput,
  findExecutable,
  findProcess,
  isCurrent,
  processError,
  runLocally,
  startProcess,
  stopProcess,
} from '../local/processes.ts'
import { readIfPresent } from '../ssh/config-files.ts'
import { issueEnrollmentToken, reuseSignIn } from './enroll-gateway.ts'
import type { GatewayCoordinator } from './gateway-job.ts'
import { waitFor } from './gateway-run.ts'

/** The local cloud's background processes as they should be. */
export interface LocalGatewayJob {
  readonly id: string
  readonly coordinator: GatewayCoordinator
  readonly driverSettings: DriverSettings
  readonly isEmulated: boolean
}

type Step = (text: string) => void

const AGENT = 'muster-cloud-agent'
const COORDINATOR = 'muster-coordinator'
const START_TIMEOUT_MS = 180_000
/** Below the ports that systems assign to outgoing connections, so that they are still free after a reboot. */
const PORTS = { first: 20_000, count: 10_000 } as const
/** An emulated machine needs minutes to boot, and may not respond while it installs packages. */
const EMULATION_TIMEOUTS = { boot_timeout_seconds: '3600', silent_seconds: '1800' }
const HEADER = '# Written by "muster up", which overwrites any changes.\n'

/**
 * Like `ensureGateway`, but runs the cloud agent and the coordinator on this computer, as the user. It also restarts
 * them after a reboot or an upgrade.
 *
 * @returns the coordinator's URL
 * @throws {GatewayError} gateway-failed; {VmError} port-in-use; {CliError}; {ApiError}
 */
export async function ensureLocalGateway(deps: CliDeps, job: LocalGatewayJob, step: Step): Promise<string> {
  const { coordinator } = job
  const record = (await readLocalGateway(deps)) ?? (await createRecord(deps, job))
  const server = coordinator.type === 'own' ? undefined : coordinator.server
  if (
    !record.hasCoordinator &&
    record.server !== undefined &&
    coordinatorIdentity(record.server) !== coordinatorIdentity(server ?? '')
  ) {
    throw new CliError('usage', `The local cloud belongs to ${record.server}`, {
      hint: `Run "muster login --server ${record.server}", and then "muster up" again.`,
    })
  }
  const api =
    coordinator.type === 'own'
      ? await ensureCoordinator(deps, record, coordinator.login, step)
      : await openServer({ ...deps, server })
  await configure(deps, AGENT, agentConfig(deps, record, job))
  if (api.baseUrl !== record.server) await stopProcess(deps, AGENT)
  await saveLocalGateway(deps, { ...record, hasCoordinator: coordinator.type === 'own', server: api.baseUrl })
  const cloudId = await ensureEnrolled(deps, api, step)
  const getCloud = () => api.clouds.get(cloudId, { signal: deps.signal })
  const before = await getCloud()
  const isStarted = await ensureRunning(deps, AGENT, [record.ports.agent], step)
  await waitUntilReady(deps, AGENT, async () => {
    const cloud = await getCloud()
    // The previous report would show machines as ready that are now off.
    if (!cloud.isOnline || (isStarted && cloud.report?.run === before.report?.run)) return false
    return (await findCatalog(api, cloud, deps.signal)) !== undefined
  })
  return api.baseUrl
}

async function createRecord(deps: CliDeps, { id, coordinator }: LocalGatewayJob): Promise<LocalGateway> {
  // Random, because a browser stores its keys by origin, and those of an earlier coordinator would not fit.
  const first = PORTS.first + (Buffer.from(deps.random.bytes(2)).readUInt16BE() % PORTS.count)
  const ports = {
    agent: await findFreePort(first),
    pages: await findFreePort(first + 1),
    api: await findFreePort(first + 2),
    mesh: await findFreePort(first + 3),
  }
  const record = { id, hasCoordinator: coordinator.type === 'own', ports }
  await saveLocalGateway(deps, record)
  return record
}

/** The API uses TLS with a pin, because another user could listen on its port while the coordinator is stopped. */
async function ensureCoordinator(deps: CliDeps, record: LocalGateway, login: string, step: Step): Promise<ApiClient> {
  const { pages, api, mesh } = record.ports
  const settings = {
    listen: `127.0.0.1:${pages}`,
    'tls-listen': `127.0.0.1:${api}`,
    'public-url': `https://127.0.0.1:${api}`,
    data: filesOf(deps, COORDINATOR).state,
    'setup-link': 'off',
    'mesh-listen': `/ip4/127.0.0.1/tcp/${mesh}`,
    'log-level': 'warn',
    'log-format': 'human',
  }
  await configure(deps, COORDINATOR, HEADER + formatSettings(settings))
  await ensureRunning(deps, COORDINATOR, [pages, api, mesh], step)
  await waitUntilReady(deps, COORDINATOR, async () => {
    const signal = AbortSignal.any([deps.signal, AbortSignal.timeout(START_TIMEOUT_MS)])
    const response = await fetch(`http://127.0.0.1:${pages}/readyz`, { signal }).catch(() => undefined)
    await response?.body?.cancel()
    return response?.ok === true
  })
  const signedIn = record.server === undefined ? undefined : await reuseSignIn(deps, record.server)
  if (signedIn !== undefined) return signedIn
  const output = await runLocally(deps, COORDINATOR, ['bootstrap', '--gateway', record.id, '--login', login])
  const { url, token } = decodeOutput(Bootstrapped, output)
  // Saved first, so that `muster down` finds the sign-in after an interruption.
  await saveLocalGateway(deps, { ...record, hasCoordinator: true, server: url })
  return (await signInAndLink(deps, url, new Secret(token))).api
}

function agentConfig(
  deps: CliDeps,
  { id, ports }: LocalGateway,
  { driverSettings, isEmulated }: LocalGatewayJob,
): string {
  const settings = {
    driver: LOCAL,
    state: filesOf(deps, AGENT).state,
    tag: id,
    listen: `/ip4/127.0.0.1/tcp/${ports.agent}`,
    announce: `/ip4/${HOST_ADDRESS}/tcp/${ports.agent}`,
    list_every_seconds: '10',
    log_format: 'human',
    ...(isEmulated && EMULATION_TIMEOUTS),
  }
  return `${HEADER}${formatSettings(settings)}\n[${LOCAL}]\n${formatSettings(driverSettings)}`
}

/** Enrolls the agent unless the coordinator lists its key, and pins that key. @returns the cloud's ID */
async function ensureEnrolled(deps: CliDeps, api: ApiClient, step: Step): Promise<string> {
  const client = await openOwnerClient(deps, api)
  client.requireAdmitted()
  const request = JSON.stringify({ coordinatorUrl: api.baseUrl })
  const readKeys = async () =>
    decodeOutput(ConnectResult, await runLocally(deps, AGENT, ['gateway', 'connect'], request))
  const clouds = await allItems((page) => api.clouds.list(page), { signal: deps.signal })
  let cloud = clouds.find(({ name, owner }) => name === LOCAL && owner === undefined)
  const mayBeEnrolled = cloud?.isEnrolled === true && existsSync(join(filesOf(deps, AGENT).state, 'enrollment.json'))
  let keys = mayBeEnrolled ? await readKeys() : undefined
  if (cloud === undefined || keys === undefined || keys.peer !== cloud.peer) {
    if (cloud?.isOnline === true) {
      throw new CliError('usage', `Your cloud "${LOCAL}" at ${api.baseUrl} has another agent, which is online`, {
        hint: 'Run "muster down" on the computer that has it. If you just did, try again in two minutes.',
      })
    }
    step('Enrolling this computer as a cloud')
    await stopProcess(deps, AGENT)
    const issued = await issueEnrollmentToken(deps, api, LOCAL, cloud)
    await runLocally(
      deps,
      AGENT,
      ['enroll', '--coordinator', api.baseUrl],
      joinEnrollmentToken(issued.token, client.keyring()),
    )
    cloud = issued.cloud
    keys = await readKeys()
  }
  await client.pin(verifiedAgentPin(LOCAL, keys))
  return cloud.id
}

/** A process is stopped before its configuration changes, so that one that runs always has the current one. */
async function configure(deps: CliDeps, program: GatewayProgram, text: string): Promise<void> {
  const { config } = filesOf(deps, program)
  if ((await readIfPresent(config)) === text) return
  await stopProcess(deps, program)
  await replaceFile(config, text)
}

/** @returns whether the process had to be started */
async function ensureRunning(
  deps: CliDeps,
  program: GatewayProgram,
  ports: readonly number[],
  step: Step,
): Promise<boolean> {
  const executable = await findExecutable(deps, program)
  if (await isCurrent(deps, program, executable)) return false
  step(`Starting ${program}`)
  await stopProcess(deps, program)
  for (const port of ports) {
    if ((await findFreePort(port)) === port) continue
    throw new VmError('port-in-use', `${program} needs port ${port}, which another program uses`, {
      hint: `Stop that program ("ss -ltnp" shows it), and run "muster up" again.`,
    })
  }
  await startProcess(deps, program, executable)
  return true
}

async function waitUntilReady(deps: CliDeps, program: GatewayProgram, isReady: () => Promise<boolean>): Promise<void> {
  await waitFor(deps, program, Number.POSITIVE_INFINITY, async (waitedMs) => {
    if (await isReady()) return true
    if ((await findProcess(deps, program)) === undefined) throw await processError(deps, program, 'has exited')
    if (waitedMs >= START_TIMEOUT_MS) throw await processError(deps, program, 'is not ready')
    return undefined
  })
}
