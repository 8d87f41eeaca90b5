import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { ConnectResult, type GatewayProgram } from '@muster/clouds/cloud/gateway-setup.ts'
import type { DriverSettings } from '@muster/clouds/cloud/infrastructure.ts'
import { formatSettings } from '@muster/clouds/drivers/driver.ts'
import { HOST_ADDRESS, VmError } from '@muster/clouds/hypervisors/hypervisor.ts'
import { coordinatorIdentity } from '@muster/protocol/api/pinned-url.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { stretched } from '@muster/protocol/time/timeout-factor.ts'
import { Bootstrapped } from '@muster/protocol/wire/coordinator/bootstrap.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { readIfPresent } from '@muster/runtime/files/read-file.ts'
import { findFreePort } from '@muster/runtime/http/free-port.ts'
import { requestStatus } from '@muster/runtime/http/transport.ts'
import { OperationError } from '@muster/runtime/workstation/operation-error.ts'
import { Type } from 'typebox'
import { readGatewayRecord, saveGatewayRecord, updateGatewayRecord } from '../access/gateway-records.ts'
import type { GatewayDeps } from '../deps.ts'
import type { GatewayCoordinator } from '../gateway-job.ts'
import type { GatewayHost, OwnCoordinator } from '../host.ts'
import { waitFor } from '../retries.ts'
import { filesOf, LOCAL, type LocalGateway, readLocalGateway } from './layout.ts'
import {
  decodeOutput,
  findExecutable,
  findProcess,
  isCurrent,
  processError,
  runLocally,
  startProcess,
  stopProcess,
} from './processes.ts'

/** The local cloud's background processes as they should be. */
export interface LocalGatewayJob {
  readonly id: string
  readonly coordinator: GatewayCoordinator
  readonly driverSettings: DriverSettings
  readonly isEmulated: boolean
}

/** The fields of the agent's enrollment file that identify it. */
const StoredEnrollment = Type.Object({
  coordinatorUrl: Type.String(),
  agent: Type.Object({ cloudId: Type.String() }),
  peer: Type.String(),
  isReplaced: Type.Literal(false),
})

const AGENT = 'muster-cloud-agent'
const COORDINATOR = 'muster-coordinator'
const START_TIMEOUT_MS = 180_000
/** Below the ports that systems assign to outgoing connections, so that they are still free after a reboot. */
const PORTS = { first: 20_000, count: 10_000 } as const
/** An emulated machine needs minutes to boot, and may not respond while it installs packages. */
const EMULATION_TIMEOUTS = { boot_timeout_seconds: '3600', silent_seconds: '1800' }
const HEADER = '# Written by "muster up", which overwrites any changes.\n'

/** Runs the cloud agent and the coordinator on this computer, as the user, and again after a reboot or an upgrade. */
export async function openLocalHost(deps: GatewayDeps, job: LocalGatewayJob): Promise<GatewayHost> {
  const { coordinator } = job
  const record = (await readLocalGateway(deps)) ?? (await createRecord(deps, job))
  const server = coordinator.type === 'own' ? undefined : coordinator.server
  if (
    !record.hasCoordinator &&
    record.server !== undefined &&
    coordinatorIdentity(record.server) !== coordinatorIdentity(server ?? '')
  ) {
    throw new OperationError('usage', `The local cloud belongs to ${record.server}`, {
      hint: `Run "muster login --server ${record.server}", and then "muster up" again.`,
    })
  }
  const saveServer = (url: string) =>
    updateGatewayRecord(deps, record.id, { hasCoordinator: server === undefined, server: url })
  // A coordinator whose folder was deleted gets a new key, and so a new URL.
  const hasData = existsSync(filesOf(deps, COORDINATOR).state)
  const ownCoordinator = (login: string): OwnCoordinator => ({
    knownServer: () => (hasData ? record.server : undefined),
    async bootstrap() {
      const output = await runLocally(deps, COORDINATOR, ['bootstrap', '--gateway', record.id, '--login', login])
      const { url, token } = decodeOutput(Bootstrapped, output)
      // Saved first, so that `muster down` finds the sign-in after an interruption.
      await saveServer(url)
      return { server: url, token }
    },
  })
  return {
    cloudName: LOCAL,
    coordinator: coordinator.type === 'own' ? ownCoordinator(coordinator.login) : coordinator.server,
    currentEnrollment: undefined,
    async install() {
      if (server === undefined) await ensureCoordinator(deps, record)
      await configure(deps, AGENT, agentConfig(deps, record, job))
      const stored = decodeJson(
        StoredEnrollment,
        await readIfPresent(join(filesOf(deps, AGENT).state, 'enrollment.json')),
      )
      return stored && { coordinatorUrl: stored.coordinatorUrl, cloudId: stored.agent.cloudId, peer: stored.peer }
    },
    async useCoordinator(url) {
      if (url !== record.server) await stopProcess(deps, AGENT)
      await saveServer(url)
      return url
    },
    async connectAgent(coordinatorUrl, token) {
      if (token !== undefined) await stopProcess(deps, AGENT)
      const request = JSON.stringify({ coordinatorUrl, token })
      return decodeOutput(ConnectResult, await runLocally(deps, AGENT, ['gateway', 'connect'], request))
    },
    // Every change has already stopped it.
    startAgent: () => ensureRunning(deps, AGENT, [record.localPorts.agent]),
    async isOwnReport() {
      await requireRunning(deps, AGENT)
      return true
    },
    readAgentLog: () => readIfPresent(filesOf(deps, AGENT).log),
    finish: () => updateGatewayRecord(deps, record.id, { phase: 'ready' }),
  }
}

async function createRecord(deps: GatewayDeps, { id, coordinator }: LocalGatewayJob): Promise<LocalGateway> {
  // Random, because a browser stores its keys by origin, and those of an earlier coordinator would not fit.
  const first = PORTS.first + (Buffer.from(deps.random.bytes(2)).readUInt16BE() % PORTS.count)
  const localPorts = {
    agent: await findFreePort(first),
    pages: await findFreePort(first + 1),
    api: await findFreePort(first + 2),
    mesh: await findFreePort(first + 3),
  }
  const record: LocalGateway = {
    ...(await readGatewayRecord(deps, id)),
    id,
    cloudName: LOCAL,
    phase: 'enrolling',
    hasCoordinator: coordinator.type === 'own',
    hostKeys: [],
    localPorts,
  }
  await saveGatewayRecord(deps, record)
  return record
}

/** The API uses TLS with a pin, because another user could listen on its port while the coordinator is stopped. */
async function ensureCoordinator(deps: GatewayDeps, record: LocalGateway): Promise<void> {
  const { pages, api, mesh } = record.localPorts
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
  await ensureRunning(deps, COORDINATOR, [pages, api, mesh])
  await waitFor(deps, COORDINATOR, Number.POSITIVE_INFINITY, async (waitedMs) => {
    const signal = AbortSignal.any([deps.signal, AbortSignal.timeout(stretched(deps.clock, START_TIMEOUT_MS))])
    const status = await requestStatus(`http://127.0.0.1:${pages}/readyz`, { signal }).catch(() => undefined)
    if (status === 200) return true
    await requireRunning(deps, COORDINATOR)
    if (waitedMs >= START_TIMEOUT_MS) throw await processError(deps, COORDINATOR, 'is not ready')
    return undefined
  })
}

function agentConfig(
  deps: GatewayDeps,
  { id, localPorts: ports }: LocalGateway,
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

/** A process is stopped before its configuration changes, so that one that runs always has the current one. */
async function configure(deps: GatewayDeps, program: GatewayProgram, text: string): Promise<void> {
  const { config } = filesOf(deps, program)
  if ((await readIfPresent(config)) === text) return
  await stopProcess(deps, program)
  await replaceFile(config, text)
}

/** @returns whether the process had to be started */
async function ensureRunning(deps: GatewayDeps, program: GatewayProgram, ports: readonly number[]): Promise<boolean> {
  const executable = await findExecutable(deps, program)
  if (await isCurrent(deps, program, executable)) return false
  deps.emit({ type: 'step', message: `Starting ${program}` })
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

async function requireRunning(deps: GatewayDeps, program: GatewayProgram): Promise<void> {
  if ((await findProcess(deps, program)) === undefined) throw await processError(deps, program, 'has exited')
}
