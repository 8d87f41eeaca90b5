import { closeSync, mkdirSync, openSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { isatty } from 'node:tty'
import { FULL_SCREEN_TERMINAL } from '@muster/image-hooks/layout.ts'
import type { CommandIo } from '@muster/runtime/commands/command-io.ts'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import type { NotifyEnvironment } from '@muster/runtime/lifecycle/sd-notify.ts'
import { type StopSignals, stopSignals } from '@muster/runtime/lifecycle/signals.ts'
import { createLog } from '@muster/runtime/logging/log.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { type Command, Option } from 'commander'
import { createAgentCluster } from '../agent/agent-cluster.ts'
import { readAgentHistory } from '../agent/agent-history.ts'
import { createAgentHost } from '../agent/agent-host.ts'
import { type AgentFlags, type AgentSettings, loadAgentSettings } from '../agent/agent-settings.ts'
import { createAgentUpdates } from '../agent/agent-updates.ts'
import { runAgent } from '../agent/run-agent.ts'
import { takeRunLock } from '../agent/run-lock.ts'
import { type ProxyVariables, proxyVariablesOf } from '../apply/packages/proxy.ts'
import { hasJoinFile } from '../cluster/join-file.ts'
import { chooseSurfaces } from '../console/choose-surfaces.ts'
import { reloadPrompts } from '../console/issue.ts'
import { refuseJournal } from '../console/journal-guard.ts'
import { type KeyStream, listenToKeys } from '../console/keys.ts'
import { RESTORE_TERMINAL } from '../console/surface.ts'
import { checkIdentity } from '../machine/detect-clone.ts'
import { createMachineFetch } from '../machine/machine-fetch.ts'
import { loadPairingRecord } from '../machine/pairing-record.ts'
import { readFacts } from '../machine/read-facts.ts'
import { createMachineWork } from '../orders/machine-work.ts'
import { watchReachability } from '../update/reachability.ts'
import { searchUserData } from '../user-data/search-user-data.ts'
import { createUserData } from '../user-data/user-data-service.ts'
import { reportFailure } from './run-failure.ts'

/**
 * Flags of `run`. Those declared here come from environment variables set by systemd, the shell and the launcher.
 */
interface RunFlags extends AgentFlags {
  readonly notifySocket?: string
  readonly watchdogUsec?: string
  readonly locale?: string
  readonly journalStream?: string
  readonly runs?: string
  readonly ec2Endpoint?: string
}

/** Adds `muster-agent run`. */
export function registerRun(program: Command, io: CommandIo): void {
  program
    .command('run')
    .description("run the agent: show a PIN, pair, and apply the owner's contexts")
    .addOption(new Option('--coordinator <url>', 'address of the coordinator').env('MUSTER_COORDINATOR'))
    .option('--root <dir>', 'root directory of the machine (default: /)')
    .option('--state <dir>', 'directory for keys and the journal (default: ROOT/var/lib/muster)')
    .option('--config <file>', 'configuration file (default: /etc/muster/agent.conf, if it exists)')
    .option('--console <path>', 'where to show the PIN: a device or file, stdout, or none (default: stdout)')
    .option('--console-mode <mode>', 'auto, screen (redrawn) or serial (lines) (default: auto)')
    .option('--issue <file>', 'also write the PIN to a file that getty shows above the login prompt')
    .option('--log-format <format>', 'json or human (default: json)')
    .option('--log-level <level>', 'debug, info, warn or error (default: info)')
    .option(
      '--address <ip>',
      "this machine's address in its cluster (default: the address of the default route's interface)",
    )
    .option(
      '--dns-listen <address>',
      'listen address for service DNS: ADDRESS:PORT or off (default: 127.53.53.53:53 as root)',
    )
    .option('--metrics-listen <address>', 'listen address for Prometheus metrics: ADDRESS:PORT or off (default: off)')
    .option('--user-data <on|off>', "apply the context in this machine's user-data (default: on if --root is /)")
    .option('--wireguard <on|off>', "set up the cluster's overlay network (default: on if --root is /)")
    .addOption(new Option('--notify-socket <path>').env('NOTIFY_SOCKET').hideHelp())
    .addOption(new Option('--watchdog-usec <n>').env('WATCHDOG_USEC').hideHelp())
    .addOption(new Option('--locale <name>').env('LANG').hideHelp())
    .addOption(new Option('--journal-stream <id>').env('JOURNAL_STREAM').hideHelp())
    .addOption(new Option('--runs <folder>').env('MUSTER_RUNS').hideHelp())
    .addOption(new Option('--ec2-endpoint <url>').env('AWS_EC2_METADATA_SERVICE_ENDPOINT').hideHelp())
    .action(async (flags: RunFlags) => {
      try {
        await run(flags, proxyVariablesOf(io.environment ?? {}))
      } catch (error) {
        reportFailure(error)
      }
    })
}

async function run(flags: RunFlags, proxy: ProxyVariables): Promise<void> {
  const settings = await settingsFor(flags)
  if (settings.console === 'stdout') refuseJournal(flags.journalStream, process.stdout.fd)
  // Lock before touching anything that another agent would share: the terminal, the log and the journal.
  const lock = await takeRunLock(settings.stateDir)
  try {
    await runHere(flags, settings, proxy)
  } finally {
    await lock.release()
  }
}

async function settingsFor(flags: RunFlags): Promise<AgentSettings> {
  const load = () => loadAgentSettings(flags, { needsCoordinator: false })
  const settings = await load()
  if (await isConfigured(settings)) return settings
  const canPrompt = settings.promptsForCoordinator && flags.notifySocket !== undefined
  if (!canPrompt || (await loadPairingRecord(settings.stateDir)) !== undefined)
    return loadAgentSettings(flags, { needsCoordinator: true })
  const { promptUntil } = await import('../console/coordinator-prompts.ts')
  const log = createLog({ level: settings.logLevel, format: settings.logFormat })
  const deps = { clock: systemClock, log, environment: notifyEnvironmentOf(flags) }
  await promptUntil(deps, settings.console, async () => isConfigured(await load()))
  return load()
}

/** A machine that joins a cluster or has a user-data context does not need a coordinator. */
async function isConfigured(settings: AgentSettings): Promise<boolean> {
  if (settings.coordinatorUrl !== '' || (await hasJoinFile(settings.root))) return true
  return settings.isUserDataUsed && (await searchUserData(settings.root)).kind === 'context'
}

async function runHere(flags: RunFlags, settings: AgentSettings, proxy: ProxyVariables): Promise<void> {
  const signals = stopSignals()
  const ui = createTerminalUi(flags, settings)
  const log = createLog({
    level: settings.logLevel,
    format: settings.logFormat,
    ...logDestination(ui.drawsOnStdout, settings),
  })
  const restore = ui.drawsOnStdout ? restoreAtExit() : () => undefined
  endAtSecondSignal(signals)
  const shared = { clock: systemClock, random: systemRandom, log }
  try {
    const cluster = await createAgentCluster({ ...shared, settings, readFacts, proxy, ec2Endpoint: flags.ec2Endpoint })
    const { applyDeps, gate } = cluster
    const history = await readAgentHistory(applyDeps, signals.drain)
    const identityNotices = await checkIdentity(shared, { ...settings, signal: signals.drain })
    const reachability = watchReachability(createMachineFetch())
    const updateOptions = { settings, runs: flags.runs, signal: signals.drain }
    const host = createAgentHost({ ...shared, proxy }, settings, () =>
      loadAgentSettings(flags, { needsCoordinator: false }),
    )
    const updates = await createAgentUpdates({ ...shared, cluster, host, reachability }, updateOptions)
    const deps = {
      ...shared,
      fetch: reachability.fetch,
      cluster,
      host,
      updates,
      userData: settings.isUserDataUsed ? createUserData({ ...shared, gate, applyDeps }) : undefined,
      work: createMachineWork(applyDeps, gate),
      surfaces: ui.surfaces,
      notify: notifyEnvironmentOf(flags),
    }
    const notices = [...history.notices, ...identityNotices, ...updates.notices]
    await runAgent(deps, { settings, history: { ...history, notices }, signal: updates.signal, onRedraw: ui.onRedraw })
    if (updates.shouldRestart()) process.exitCode = EXIT.startAgain
  } catch (error) {
    // Being stopped during startup is not a failure.
    if (!signals.drain.aborted || error !== signals.drain.reason) throw error
  } finally {
    ui.close()
    restore()
  }
}

/** Sets up the console, including key handling if it is this process's terminal. */
function createTerminalUi(flags: RunFlags, settings: AgentSettings) {
  let isSpelled = false
  let redraw: () => void = () => undefined
  const keys: KeyStream | undefined = isatty(0) ? process.stdin : undefined
  const hasKeys = keys !== undefined
  const chosen = chooseSurfaces(
    {
      clock: systemClock,
      stdout: process.stdout,
      isUnicode: /utf-?8/i.test(flags.locale ?? ''),
      renderOptions: () => ({ isSpelled, hasKeys, hidesLogin: settings.console === FULL_SCREEN_TERMINAL }),
      reloadIssue: settings.root === '/' && process.geteuid?.() === 0 ? reloadPrompts : async () => undefined,
    },
    settings,
  )
  const onResize = () => redraw()
  const stopKeys =
    chosen.drawsOnStdout && keys !== undefined
      ? listenToKeys(keys, {
          toggleSpelling() {
            isSpelled = !isSpelled
            redraw()
          },
          interrupt: () => process.kill(process.pid, 'SIGINT'),
        })
      : () => undefined
  if (chosen.drawsOnStdout) process.stdout.on('resize', onResize)
  return {
    ...chosen,
    onRedraw(notify: () => void) {
      redraw = notify
    },
    close() {
      stopKeys()
      process.stdout.off('resize', onResize)
    },
  }
}

function notifyEnvironmentOf(flags: RunFlags): NotifyEnvironment {
  const usec = /^\d{1,15}$/.test(flags.watchdogUsec ?? '') ? Number(flags.watchdogUsec) : undefined
  return { socket: flags.notifySocket, watchdogUsec: usec === 0 ? undefined : usec }
}

/** If the console is drawn on this terminal, logs go to a file so that they do not overwrite the screen. */
function logDestination(drawsOnStdout: boolean, settings: AgentSettings) {
  if (!drawsOnStdout || !process.stderr.isTTY) return {}
  mkdirSync(settings.stateDir, { recursive: true, mode: 0o700 })
  const file = openSync(join(settings.stateDir, 'agent.log'), 'w', 0o600)
  process.once('exit', () => closeSync(file))
  return { destination: { write: (line: string) => void writeSync(file, line) } }
}

/** Restores the terminal when the process exits. The returned function removes the hook. */
function restoreAtExit(): () => void {
  const onExit = () => void writeSync(process.stdout.fd, RESTORE_TERMINAL)
  process.once('exit', onExit)
  return () => void process.off('exit', onExit)
}

function endAtSecondSignal(signals: StopSignals): void {
  signals.now.addEventListener('abort', () => process.exit(EXIT.failed), { once: true })
}
