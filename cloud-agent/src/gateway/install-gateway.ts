import { chmod, mkdir, readFile, rename, rm, stat, symlink } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { getAsset, isSea } from 'node:sea'
import {
  agentsOf,
  CredentialUse,
  commandsOf,
  GATEWAY_COORDINATOR_PORT,
  GATEWAY_PROGRAMS_FOLDER,
  type GatewayAgent,
  GatewayFailure,
  type GatewayProgram,
  type GatewaySetup,
  gatewayUserCommand,
  type InstallRequest,
  type InstallResult,
  installCommandsScript,
} from '@muster/clouds/cloud/gateway-setup.ts'
import { GATEWAY_CREDENTIALS_FOLDER } from '@muster/clouds/cloud/infrastructure.ts'
import { decodeJson } from '@muster/protocol/encoding/json.ts'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { stretched } from '@muster/protocol/time/timeout-factor.ts'
import { BASTION_USER } from '@muster/protocol/wire/clusters/bastion.ts'
import { removeFile, replaceFile, syncPath } from '@muster/runtime/files/durable-file.ts'
import { namesIn } from '@muster/runtime/files/read-file.ts'
import { readStoredFile } from '@muster/runtime/files/stored-file.ts'
import { requestStatus } from '@muster/runtime/http/transport.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { BASTION_FOLDER, BASTION_LOCKS, RELAY_SCRIPT } from '../bastion/bastion-account.ts'
import { DEFAULT_CONFIG_PATH, decodeAgentSettings } from '../config/agent-settings.ts'
import { VERSION } from '../config/agent-version.ts'
import { NAT_TABLE } from '../forwarding/nat-rules.ts'
import {
  GATEWAY_TIMERS,
  type GatewayService,
  gatewayFiles,
  KERNEL_LIMITS_FILE,
  START_TIMEOUT_SECONDS,
  servicesOf,
} from './gateway-files.ts'
import { isActive, readAgentEnrollment, readGatewayStatus } from './gateway-status.ts'
import { installError, lastLines, runTool, tryTool, writePublicFile } from './host.ts'
import { AGENT_PATHS, EXPIRING_FILE, INSTALLED_SETUP, ON_VOLUME, WORKING_SETUP } from './layout.ts'
import { publishVmAgents } from './publish-vm-agents.ts'
import { SETUP_FORMAT } from './setup-format.ts'
import { configureSshd, readHostKey } from './ssh-keys.ts'
import { removeUpgradeSnapshot, withDatabaseSnapshot } from './state-backup.ts'
import { isStateMounted } from './state-volume.ts'

const AGENT = 'muster-cloud-agent'
const COORDINATOR = 'muster-coordinator'
/** How long a new credential may take to become valid. An IAM role needs about 10 s. */
const NEW_CREDENTIAL_TIMEOUT_MS = 90_000
const CHECK_INTERVAL_MS = 2000
const POLL_MS = 100
/** How long upgraded programs must stay up. */
const TRIAL_MS = 10_000
/** The codes with which `gateway check` fails if a new credential could help. */
const CREDENTIAL_CODES = new Set(['auth', 'denied', 'unreadable', 'missing'])

/**
 * Makes this machine run a setup, and checks that it does. An agent is started only if it is enrolled. Every step is
 * idempotent, so the same request completes an interrupted installation. New programs that do not come up are
 * rolled back.
 *
 * @throws {AgentError} install-failed; {ConfigError} the agent would reject its settings
 */
export async function installGateway(request: InstallRequest): Promise<InstallResult> {
  if (!(await isStateMounted())) throw installError('The state volume is not mounted', 'Run "muster up" again.')
  const { setup } = request
  const { programs } = (await readStoredFile(WORKING_SETUP, SETUP_FORMAT)) ?? setup
  if (programs[AGENT] === setup.programs[AGENT] && programs[COORDINATOR] === setup.programs[COORDINATOR])
    return await install(request, false)
  try {
    return await withDatabaseSnapshot(() => install(request, true))
  } catch (error) {
    // The previous program writes its own units and configuration.
    const previous = join(GATEWAY_PROGRAMS_FOLDER, programs[AGENT])
    const rollback = await tryTool([previous, 'gateway', 'install'], JSON.stringify({ setup: { ...setup, programs } }))
    const { isRunning, version } = await readGatewayStatus()
    const reason = rollback.exitCode === 0 ? 'the previous programs are not running either' : lastLines(rollback.text)
    const outcome = isRunning ? `was rolled back to ${version}` : `could not be rolled back (${reason})`
    throw installError(
      `The gateway's upgrade to Muster ${VERSION} failed, and ${outcome}. ${messageOf(error)}`,
      'Jobs are not affected. Run "muster up" again, with this or another version of Muster.',
    )
  }
}

const CREDENTIAL_USE_FORMAT = storedFormat('gateway/credential-use', CredentialUse, {
  recovery: 'Move it out of the folder on the gateway, and run "muster up", which copies the credential again.',
})

async function install({ setup, credential }: InstallRequest, isUpgrade: boolean): Promise<InstallResult> {
  const stored = await readStoredFile(ON_VOLUME.credentialUse, CREDENTIAL_USE_FORMAT)
  const use = credential ? { settings: credential.settings, isFromMetadata: credential.isFromMetadata } : stored
  if (use === undefined) return { needsCredential: true }
  for (const agent of agentsOf(setup)) await ensureUser(agent, AGENT_PATHS[agent].state)
  if (credential !== undefined) await storeCredential(credential.files, use)
  await ownCredentials()
  const files = gatewayFiles(setup, use, (await readHostKey()) ?? '', {
    [AGENT]: await readUnit(AGENT),
    [COORDINATOR]: await readUnit(COORDINATOR),
  })
  // Before the running agent's configuration is replaced.
  decodeAgentSettings(files.get(DEFAULT_CONFIG_PATH) ?? '', DEFAULT_CONFIG_PATH)

  await removeFile(INSTALLED_SETUP)
  await replaceFile(ON_VOLUME.version, `${VERSION}\n`)
  await ensureBastionAccount()
  if (setup.programs[COORDINATOR] !== undefined) await ensureUser(COORDINATOR, ON_VOLUME.coordinator)
  await linkPrograms(setup)
  for (const [path, content] of files) await writePublicFile(path, content)
  // A container has its host's limits.
  await tryTool(['/usr/lib/systemd/systemd-sysctl', KERNEL_LIMITS_FILE])

  const steps = [
    checkCredential(setup, credential !== undefined),
    startServices(setup, use),
    configureHost(setup),
    publishVmAgents(setup),
  ] as const
  // None may still be running during a rollback.
  await Promise.allSettled(steps)
  const [isAccepted] = await Promise.all(steps)
  if (!isAccepted) return { needsCredential: true }
  const unenrolled = new Set<GatewayService>()
  for (const agent of agentsOf(setup)) {
    if ((await readAgentEnrollment(agent)) === undefined) unenrolled.add(agent)
    else await restart(agent)
  }
  if (isUpgrade && !unenrolled.has(AGENT)) await requireSteady(servicesOf(setup).filter((one) => !unenrolled.has(one)))
  // The links must be on disk before their previous targets are deleted.
  await syncPath('/usr/bin')
  await writePublicFile(WORKING_SETUP, JSON.stringify(setup))
  await removeUpgradeSnapshot()
  await prunePrograms(setup)
  await writePublicFile(INSTALLED_SETUP, JSON.stringify(setup))
  return { needsCredential: false }
}

/** A rebuilt instance may give the user another ID than its files on the volume have. */
async function ensureUser(name: GatewayProgram | GatewayAgent, home: string): Promise<void> {
  if ((await tryTool(['id', '-u', name])).exitCode !== 0) {
    const options = ['--system', '--user-group', '--no-create-home', '--shell', '/usr/sbin/nologin']
    await runTool(['useradd', ...options, '--home-dir', home, name])
  }
  await mkdir(home, { recursive: true, mode: 0o700 })
  const uid = Number(await runTool(['id', '-u', name]))
  if ((await stat(home)).uid !== uid) await runTool(['chown', '-hR', `${name}:`, home])
}

/** The forced command needs a shell, and sshd refuses an account whose password is locked rather than impossible. */
async function ensureBastionAccount(): Promise<void> {
  const options = ['--system', '--user-group', '--no-create-home', '--home-dir=/', '--shell=/bin/sh', '--password=*']
  if ((await tryTool(['id', '-u', BASTION_USER])).exitCode !== 0) await runTool(['useradd', ...options, BASTION_USER])
  await runTool(['install', '-d', '-m', '700', '-o', BASTION_USER, BASTION_LOCKS])
  await runTool(['install', '-d', '-m', '750', '-o', AGENT, '-g', BASTION_USER, BASTION_FOLDER])
  await runTool(['install', '-d', dirname(RELAY_SCRIPT)])
}

async function storeCredential(files: Readonly<Record<string, string>>, use: CredentialUse): Promise<void> {
  await removeFile(ON_VOLUME.credentialUse)
  await rm(GATEWAY_CREDENTIALS_FOLDER, { recursive: true, force: true })
  for (const [name, content] of Object.entries(files))
    await replaceFile(join(GATEWAY_CREDENTIALS_FOLDER, name), content)
  await replaceFile(ON_VOLUME.credentialUse, JSON.stringify(use))
  await removeFile(join(ON_VOLUME.agent, EXPIRING_FILE))
  await removeFile(ON_VOLUME.exposedCredential)
}

async function ownCredentials(): Promise<void> {
  await mkdir(GATEWAY_CREDENTIALS_FOLDER, { recursive: true, mode: 0o700 })
  await runTool(['chown', '-hR', `${AGENT}:`, GATEWAY_CREDENTIALS_FOLDER])
}

async function readUnit(program: GatewayProgram): Promise<string> {
  const path = `packaging/files/${program}/usr/lib/systemd/system/${program}.service`
  return isSea() ? getAsset(path, 'utf8') : await readFile(join(import.meta.dirname, '../../..', path), 'utf8')
}

async function linkPrograms({ programs }: GatewaySetup): Promise<void> {
  for (const name of [AGENT, COORDINATOR] as const) {
    const digest = programs[name]
    if (digest === undefined) continue
    const [file, draft] = [join(GATEWAY_PROGRAMS_FOLDER, digest), `/usr/bin/.${name}.new`]
    await chmod(file, 0o755)
    await rm(draft, { force: true })
    await symlink(file, draft)
    await rename(draft, `/usr/bin/${name}`)
  }
}

async function prunePrograms({ programs }: GatewaySetup): Promise<void> {
  const inUse = new Set(Object.values(programs))
  for (const name of await namesIn(GATEWAY_PROGRAMS_FOLDER)) {
    if (!inUse.has(name)) await rm(join(GATEWAY_PROGRAMS_FOLDER, name), { recursive: true, force: true })
  }
}

/** Signs in to the cloud as the agent's user. Returns false if the cloud rejects a stored credential. */
async function checkCredential(setup: GatewaySetup, isNew: boolean): Promise<boolean> {
  const deadline = systemClock.monotonic() + (isNew ? stretched(setup, NEW_CREDENTIAL_TIMEOUT_MS) : 0)
  for (;;) {
    const { exitCode, text } = await tryTool(gatewayUserCommand(AGENT, ['gateway', 'check']))
    if (exitCode === 0) return true
    const error = decodeJson(GatewayFailure, text.split('\n').at(-1) ?? '')?.error
    const isRejected = error !== undefined && CREDENTIAL_CODES.has(error.code)
    if (isRejected && !isNew) return false
    if (error === undefined || error.code === 'invalid' || systemClock.monotonic() >= deadline) {
      throw installError(
        `The gateway cannot use its cloud's API: ${error?.message ?? lastLines(text)}`,
        error?.hint ?? "Check that machines in the gateway's network can resolve and reach the API's address.",
      )
    }
    await systemClock.sleep(CHECK_INTERVAL_MS)
  }
}

/** In series, because both may change ufw's rules. */
async function configureHost(setup: GatewaySetup): Promise<void> {
  await configureSshd()
  await openHostFirewall(setup)
}

async function startServices(setup: GatewaySetup, { isFromMetadata }: CredentialUse): Promise<void> {
  const services = servicesOf(setup)
  const isForwarding = services.includes('muster-forward')
  const script = installCommandsScript([...commandsOf(setup), ...(isFromMetadata ? (['nft'] as const) : [])])
  await runTool(['sh', '-c', script], "Check that the gateway can reach its distribution's package mirror.")
  if (!isForwarding && (await isActive('muster-forward'))) {
    await runTool(['systemctl', 'disable', '--now', 'muster-forward'])
    await tryTool(['nft', 'delete', 'table', ...NAT_TABLE])
  }
  await runTool([
    'systemctl',
    'enable',
    '--no-reload',
    ...GATEWAY_TIMERS,
    ...services,
    ...(isFromMetadata ? ['muster-metadata-guard'] : []),
  ])
  await runTool(['systemctl', 'daemon-reload'])
  await runTool(['systemctl', '--no-block', 'start', ...GATEWAY_TIMERS])
  if (isFromMetadata) await restart('muster-metadata-guard')
  for (const service of services) if (!Object.hasOwn(AGENT_PATHS, service)) await restart(service)
  if (services.includes(COORDINATOR)) await waitForCoordinator(setup)
  if (isForwarding && !(await isActive('muster-forward'))) throw await notRunningError('muster-forward')
}

/** systemd waits 5 s before it restarts a service, so no crash falls between two checks. */
async function requireSteady(services: readonly GatewayService[]): Promise<void> {
  for (let waitedMs = 0; waitedMs < TRIAL_MS; waitedMs += CHECK_INTERVAL_MS) {
    await systemClock.sleep(CHECK_INTERVAL_MS)
    for (const service of services) if (!(await isActive(service))) throw await notRunningError(service)
  }
}

/** Starts or restarts a service. @throws {AgentError} install-failed, with the end of its log */
export async function restart(service: GatewayService): Promise<void> {
  if ((await tryTool(['systemctl', 'restart', service])).exitCode !== 0) throw await notRunningError(service)
}

async function waitForCoordinator(setup: GatewaySetup): Promise<void> {
  const signal = AbortSignal.timeout(stretched(setup, START_TIMEOUT_SECONDS * 1000))
  while (!signal.aborted && (await isActive(COORDINATOR))) {
    const status = await requestStatus(`http://127.0.0.1:${GATEWAY_COORDINATOR_PORT}/readyz`, { signal }).catch(
      () => undefined,
    )
    if (status === 200) return
    await systemClock.sleep(POLL_MS)
  }
  if (!signal.aborted) throw await notRunningError(COORDINATOR)
  throw installError('The coordinator is running, but is not ready yet', 'Try again with MUSTER_TIMEOUT_FACTOR=5.')
}

async function notRunningError(service: GatewayService): Promise<Error> {
  const { text } = await tryTool(['journalctl', '--unit', service, '--lines=8', '--output=cat', '--no-pager'])
  return installError(`${service} did not start: ${text.replaceAll('\n', ' | ').slice(-2000)}`)
}

/**
 * Lets machines reach the gateway's programs, if the image has firewalld or ufw. Who else can is up to the cloud's firewall.
 * Forwarded packets do not pass these rules: see `runForwarder`.
 */
async function openHostFirewall({ ports }: GatewaySetup): Promise<void> {
  const names = [ports.agent, ports.own, ports.mesh, ports.coordinator].flatMap((port) =>
    port === undefined ? [] : `${port}/tcp`,
  )
  const hint = "Repair the image's firewall, or choose another image."
  if ((await tryTool(['firewall-cmd', '--state'])).exitCode === 0) {
    // Both configurations are changed, because a reload would drop the rules of others.
    for (const scope of [[], ['--permanent']])
      await runTool(['firewall-cmd', ...scope, ...names.map((name) => `--add-port=${name}`)], hint)
  }
  if ((await tryTool(['grep', '-Eiq', '^ENABLED=.?yes', '/etc/ufw/ufw.conf'])).exitCode === 0)
    for (const name of names) await runTool(['ufw', 'allow', name], hint)
}
