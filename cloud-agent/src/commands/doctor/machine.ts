import { mkdtemp, rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { Cloud, CloudCatalog, Instance, Reservation } from '@muster/clouds/cloud/cloud.ts'
import { toWireCatalog } from '@muster/clouds/cloud/wire-catalog.ts'
import { chooseFlavorAndImage } from '@muster/clusters/planning/choose-flavor-and-image.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { silentLog } from '@muster/runtime/logging/log.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import type { BootstrapServer } from '../../bootstrap/bootstrap-server.ts'
import { lastErrorIn } from '../../bootstrap/bootstrap-watch.ts'
import { prepareVmAgents } from '../../bootstrap/vm-agent-files.ts'
import { type AgentSettings, cloudFolder, requireDriver } from '../../config/agent-settings.ts'
import { type AgentKeys, requireAgentKeys } from '../../enrollment/agent-keys.ts'
import { agentTagOf, requireEnrollment } from '../../enrollment/enrollment.ts'
import { openHost } from '../../mesh/open-host.ts'
import type { AgentIo } from '../agent-io.ts'
import { type CheckResult, failedCheck } from './check.ts'
import { checkDeletion, type TestMachine } from './deletion.ts'
import { openTemporaryCluster, type TemporaryCluster } from './temporary-cluster.ts'
import { openDoctorServer } from './vm-agent.ts'

const NAME = 'machine'
const POLL_INTERVAL_MS = 3_000

/** The state of the test machine when it joined, failed or timed out. */
export interface TestMachineOutcome {
  readonly progress: ReturnType<TemporaryCluster['progress']>
  /** The instance as last seen, or undefined if the cloud reported that it does not exist. */
  readonly instance: Pick<Instance, 'state' | 'failure'> | undefined
  readonly seconds: number
  /** The agent's addresses, as given to the machine. */
  readonly addresses: readonly string[]
  readonly console: string | undefined
  /** The last error message of the machine's bootstrap. */
  readonly bootstrapError?: string | undefined
}

/** The server from which the test machine downloads the VM agent, and the last error that the machine has sent. */
interface TestBootstrap {
  server?: BootstrapServer
  lastError?: string
}

/**
 * Launches the smallest possible machine, waits for it to join a temporary cluster, and verifies its deletion. The cloud bills a
 * few minutes of runtime.
 *
 * @param timeoutMs - how long to wait for the machine to join
 */
export async function checkMachine(
  settings: AgentSettings,
  io: AgentIo,
  timeoutMs: number,
): Promise<readonly CheckResult[]> {
  const enrollment = await requireEnrollment(settings.stateFolder)
  const keys = await requireAgentKeys(settings.stateFolder, enrollment)
  const stateFolder = cloudFolder(settings, enrollment.agent.cloudId)
  const driver = requireDriver(settings)
  const cloud = await driver.open(driver.settings, { clock: systemClock, environment: io.environment, stateFolder })
  // Use a separate tag, so that the real agent does not treat the test machine as an orphan.
  const agentTag = `doctor${agentTagOf(settings, enrollment.agent)}`
  const leftover = await deleteLeftoverMachines(cloud, agentTag, io)
  // Launch no further machine in a cloud that cannot delete the last one.
  if (leftover !== undefined) return [leftover]
  const { flavor, image } = chooseMachine(await cloud.catalog(io.signal), settings.defaultImage)
  await using stack = new AsyncDisposableStack()
  const folder = await mkdtemp(join(settings.stateFolder, 'doctor-'))
  stack.defer(() => rm(folder, { recursive: true, force: true }))
  const bootstrap = await openTestBootstrap(settings, keys, io.signal)
  const hooks = { serveHttp: bootstrap.server?.serveHttp }
  const host = stack.adopt(await openHost(settings, keys, silentLog, hooks), (open) => open.stop())
  const cluster = stack.use(await openTemporaryCluster(host, keys, { flavor: flavor.id, image: image.id, folder }))
  io.errors.write(`launching a test machine: flavor ${flavor.name}, image ${image.name}\n`)
  const machine: TestMachine = { tags: { name: cluster.record.name, agent: agentTag } }
  const launch = await runTestMachine(cloud, cluster, machine, { io, timeoutMs, bootstrap }).then(
    (outcome) => toCheckResult({ ...outcome, addresses: host.addresses() }),
    (error: unknown) => failedCheck(NAME, error),
  )
  // This ignores Ctrl-C, because a leaked machine costs money.
  const deletion = await checkDeletion(cloud, machine, systemClock)
  if (deletion?.isOk !== false) io.signal.throwIfAborted()
  return deletion === undefined ? [launch] : [launch, deletion]
}

async function openTestBootstrap(
  settings: AgentSettings,
  keys: AgentKeys,
  signal: AbortSignal,
): Promise<TestBootstrap> {
  const bootstrap: TestBootstrap = {}
  if (settings.vmAgents === undefined) return bootstrap
  const files = await prepareVmAgents(settings.stateFolder, settings.vmAgents, signal)
  bootstrap.server = openDoctorServer(keys, {
    files: async () => files,
    onError(_name, message) {
      bootstrap.lastError = message
    },
  })
  return bootstrap
}

/** Deletes test machines left behind by an interrupted `doctor`. @returns the first deletion that failed */
export async function deleteLeftoverMachines(
  cloud: Cloud,
  agentTag: string,
  io: Pick<AgentIo, 'signal' | 'errors'>,
): Promise<CheckResult | undefined> {
  for (const { id, tags } of await cloud.list(io.signal)) {
    if (tags?.agent !== agentTag) continue
    io.errors.write(`deleting ${id}, the machine of an earlier test\n`)
    const deletion = await checkDeletion(cloud, { tags, id }, systemClock)
    if (deletion?.isOk === false) return deletion
  }
  return undefined
}

/** Chooses like a service without requirements. @throws {Error} if no image is selected, or no flavor fits it */
function chooseMachine(catalog: CloudCatalog, defaultImage: string | undefined) {
  const listed = toWireCatalog(catalog, { defaultImage, guestImages: [], maxUserDataBytes: 0, hasSpot: false })
  const choice = chooseFlavorAndImage({ name: 'test', kind: 'singleton' }, '', listed)
  if ('refusal' in choice) throw new Error(`cannot choose a test machine in this cloud: ${choice.refusal}`)
  const { flavor, image } = choice
  return { flavor, image }
}

/** Launches the test machine and waits for it. It records in `machine` whatever has to be deleted afterwards. */
async function runTestMachine(
  cloud: Cloud,
  cluster: TemporaryCluster,
  machine: TestMachine,
  { io, timeoutMs, bootstrap }: { readonly io: AgentIo; readonly timeoutMs: number; readonly bootstrap: TestBootstrap },
): Promise<Omit<TestMachineOutcome, 'addresses'>> {
  const reserve = async (reservation: Reservation) => {
    machine.reservation = reservation
  }
  const startedAt = systemClock.monotonic()
  const request = await cluster.buildLaunchSpec(cloud.traits.maxUserDataBytes, bootstrap.server)
  const id = await cloud.create({ ...request, tags: machine.tags, reservation: undefined, reserve }, io.signal)
  machine.id = id
  io.errors.write(`waiting for ${id} to join\n`)
  let instance = await cloud.get(id, io.signal)
  while (!hasJoinedOrFailed(cluster, instance) && systemClock.monotonic() - startedAt < timeoutMs) {
    await systemClock.sleep(POLL_INTERVAL_MS, io.signal)
    instance = await cloud.get(id, io.signal)
  }
  const progress = cluster.progress()
  const console = progress === 'joined' ? undefined : await cloud.console(id, io.signal).catch(() => undefined)
  const bootstrapError = bootstrap.lastError ?? lastErrorIn(console ?? '')
  return {
    progress,
    instance,
    seconds: Math.round((systemClock.monotonic() - startedAt) / 1000),
    console,
    bootstrapError,
  }
}

function hasJoinedOrFailed(cluster: TemporaryCluster, instance: Instance | undefined): boolean {
  return cluster.progress() === 'joined' || instance?.state === 'failed'
}

/** Converts the outcome to a check result with a suggested fix. */
export function toCheckResult({
  progress,
  instance,
  seconds,
  addresses,
  console,
  bootstrapError,
}: TestMachineOutcome): CheckResult {
  const problem = (message: string, hint: string): CheckResult => ({
    name: NAME,
    isOk: false,
    message,
    hint,
    ...(console === undefined ? {} : { details: console }),
  })
  if (progress === 'joined') return { name: NAME, isOk: true, message: `joined ${seconds} s after launch` }
  if (instance === undefined) return problem('disappeared before it joined', "Check the cloud's dashboard for it.")
  if (instance.state === 'failed') {
    const message = instance.failure?.message ?? 'no reason given'
    return problem(
      `could not start: ${message}`,
      'Check that the image boots and that the flavor is large enough for it.',
    )
  }
  if (instance.state !== 'running')
    return problem(`is ${instance.state} after ${seconds} s`, "Check the cloud's dashboard.")
  if (progress === 'connected') {
    return problem(
      `connected to this agent, but did not join within ${seconds} s`,
      "Check its console output, and that its clock matches this host's.",
    )
  }
  if (bootstrapError !== undefined)
    return problem(`cannot install the VM agent: ${printable(bootstrapError)}`, 'Fix that, and run this check again.')
  const hint =
    "Open that port in this host's firewall and in the cloud's security rules. Check that the image runs cloud-init or one-context."
  return problem(`is running but never connected to ${addresses.join(' or ')}`, hint)
}
