import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { type CommandIo, print, printJson } from '@muster/runtime/commands/command-io.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import type { Command } from 'commander'
import { type AgentSettings, loadAgentSettings } from '../agent/agent-settings.ts'
import { type AgentLocation, requestAgent, runningAgent } from '../control/control-client.ts'
import { AgentConnectionError } from '../control/control-errors.ts'
import type { UpdateMessage } from '../control/messages.ts'
import { AGENT_VERSION } from '../machine/agent-version.ts'
import { createMachineFetch } from '../machine/machine-fetch.ts'
import { checkChannel } from '../update/check-channel.ts'
import type { Verdict } from '../update/evaluate-release.ts'
import { sourceFor } from '../update/open-updates.ts'
import { UpdateError } from '../update/update-error.ts'
import { loadUpdateHistory } from '../update/update-history.ts'
import { blockedReason } from '../update/update-settings.ts'
import type { UpdateStatus } from '../update/update-status.ts'
import { createVersionStore } from '../update/version-store.ts'
import { runCommand } from './command-error.ts'
import { type MachineOptions, withMachineOptions } from './machine-options.ts'

interface UpdateFlags extends MachineOptions {
  readonly check?: boolean
  readonly json?: boolean
}

/** The result that the command prints. */
interface UpdateResult {
  /** `available` means available but not installed; `rolled-back` means tried and rolled back. */
  readonly outcome: 'current' | 'available' | 'refused' | 'installed' | 'rolled-back'
  readonly running: string
  readonly available: string | null
  readonly channel: string
  readonly text: string
}

/** Delay between attempts to reach the restarted agent. */
const RECONNECT_MS = 200
/** Timeout of the whole update. It exceeds the launcher's allowance of three starts of 15 minutes each. */
const UPDATE_TIMEOUT_MS = 50 * 60_000

const EXIT_OF: Readonly<Record<UpdateResult['outcome'], ExitCode>> = {
  current: EXIT.done,
  installed: EXIT.done,
  available: EXIT.differences,
  refused: EXIT.failed,
  'rolled-back': EXIT.failed,
}

/** Registers `update`, which checks for a new version and makes the running agent install it. */
export function registerUpdate(program: Command, io: CommandIo): void {
  withMachineOptions(program.command('update').description('check for a new version of the agent and install it'))
    .option('--check', 'only check; exit with code 2 if a newer version is available')
    .option('--json', 'print JSON')
    .action((flags: UpdateFlags) =>
      runCommand(io, flags.json === true, async () => {
        const settings = await settingsOf(flags)
        const result = flags.check === true ? await check(io, settings) : await update(io, settings, flags)
        if (flags.json === true) printJson(io, result)
        else print(io, result.text)
        return EXIT_OF[result.outcome]
      }),
    )
}

async function settingsOf({ root, state, config }: UpdateFlags): Promise<AgentSettings> {
  const flags = { root, ...withoutUndefined({ state, config }) }
  return loadAgentSettings(flags, { needsCoordinator: false })
}

/** Checks the channel directly. Works without a running agent and changes nothing. */
async function check(io: CommandIo, settings: AgentSettings): Promise<UpdateResult> {
  const { root, stateDir, updates } = settings
  const source = sourceFor({ clock: systemClock, fetch: createMachineFetch() }, settings)
  if (source === undefined) {
    throw new UpdateError('no-source', 'no update source is configured', {
      hint: 'Set "coordinator" or "update_url" in /etc/muster/agent.conf.',
    })
  }
  const { current } = await createVersionStore(stateDir).pointers()
  const platform = { os: process.platform, arch: process.arch }
  const facts = { running: AGENT_VERSION, runs: current, platform, now: systemClock.now() }
  const history = await loadUpdateHistory(stateDir)
  const { channel } = updates
  const { verdict } = await checkChannel({ source, channel, root, facts, history, signal: io.signal })
  return { ...describeVerdict(verdict, settings), running: AGENT_VERSION, available: verdict.release.version, channel }
}

function describeVerdict(verdict: Verdict, { updates }: AgentSettings): Pick<UpdateResult, 'outcome' | 'text'> {
  const { version, publishedAt } = verdict.release
  switch (verdict.verdict) {
    case 'current':
      return { outcome: 'current', text: `${version} is up to date on channel ${updates.channel}.` }
    case 'refused':
      return {
        outcome: 'refused',
        text: `Channel ${updates.channel} has ${version}, which was rejected: ${verdict.why}.`,
      }
    case 'newer': {
      const blockedBy = blockedReason(updates, systemClock.now())
      const then = blockedBy === undefined ? 'Install it with: muster-agent update' : `Blocked: ${blockedBy}.`
      return {
        outcome: 'available',
        text: `Channel ${updates.channel} has ${version}, published ${publishedAt}. ${then}`,
      }
    }
  }
}

/** State before the update. */
interface Before {
  readonly pid: number
  readonly current: string | undefined
  /** Total number of failed attempts. */
  readonly tries: number
}

/**
 * Makes the running agent check the channel, and follows the update until the new version is confirmed or rolled back.
 */
async function update(io: CommandIo, settings: AgentSettings, flags: UpdateFlags): Promise<UpdateResult> {
  const { stateDir } = settings
  const location = { stateDirectory: stateDir }
  const pid = await runningAgent(location)
  if (pid === undefined) throw noAgent()
  const before = { pid, ...(await versionsIn(stateDir)) }
  const showStatus = createProgress(io, flags.json !== true)
  const start = systemClock.monotonic()
  let isToCheck = true
  while (systemClock.monotonic() - start < UPDATE_TIMEOUT_MS) {
    const ending = await follow(location, { isToCheck, showStatus, signal: io.signal })
    const isFinished = typeof ending === 'object'
    if (isFinished && isToCheck) return unchangedResult(ending.update)
    const result = await endOf(ending, before, settings)
    if (result !== undefined) return result
    // If no version was tried, the agent restarted before it checked, so request the check again.
    isToCheck = isFinished
    await systemClock.sleep(RECONNECT_MS, io.signal)
  }
  throw noAgent()
}

interface FollowOptions {
  readonly isToCheck: boolean
  readonly showStatus: (status: UpdateStatus) => void
  readonly signal: AbortSignal
}

/** An agent's last message; undefined if it exited first or is not listening yet. */
type Ending = UpdateMessage | 'other-version' | undefined

/** Streams the running agent's update status until its response ends. */
async function follow(location: AgentLocation, { isToCheck, showStatus, signal }: FollowOptions): Promise<Ending> {
  try {
    for await (const message of requestAgent(location, { command: 'update', isToCheck }, signal)) {
      showStatus(message.update)
      if (message.isOver) return message
    }
  } catch (error) {
    const code = error instanceof AgentConnectionError ? error.code : undefined
    const isBetweenVersions = code === 'no-agent' || code === 'not-ready'
    if (code === 'other-version' && !isToCheck) return code
    if (!isBetweenVersions) throw error
  }
  return undefined
}

async function versionsIn(stateDir: string): Promise<Omit<Before, 'pid'>> {
  const { current } = await createVersionStore(stateDir).pointers()
  const { failed } = await loadUpdateHistory(stateDir)
  return { current, tries: failed.reduce((sum, { tries }) => sum + tries, 0) }
}

function createProgress(io: CommandIo, isShown: boolean): (status: UpdateStatus) => void {
  let printed = ''
  return ({ phase, text }) => {
    if (isShown && phase !== 'idle' && text !== printed) print(io, `${text} …`)
    printed = text
  }
}

/** Builds the result when the agent checked and kept its version. */
function unchangedResult({ running, available, channel, text, hint, end }: UpdateStatus): UpdateResult {
  if (end === 'failed') throw new UpdateError('unreachable', text, { ...(hint !== null && { hint }) })
  const outcome = end === 'available' || end === 'refused' ? end : 'current'
  return { outcome, running, available, channel, text: `${text}.` }
}

/** Determines the result after the agent has restarted; undefined while it is still pending. */
async function endOf(ending: Ending, before: Before, settings: AgentSettings): Promise<UpdateResult | undefined> {
  // The new version may use another control protocol, so read its confirmation from disk. After a rollback, the old
  // version responds again.
  if (ending === 'other-version') return installedSince(before, settings)
  if (ending === undefined || ending.pid === before.pid) return undefined
  return (await installedSince(before, settings)) ?? rolledBackSince(before, settings, ending.update)
}

/** Returns the result if a new version has been confirmed. */
async function installedSince(
  before: Before,
  { stateDir, updates: { channel } }: AgentSettings,
): Promise<UpdateResult | undefined> {
  const { current } = await versionsIn(stateDir)
  if (current === undefined || current === before.current) return undefined
  const version = current.replace(/-[0-9a-f]{12}$/, '')
  const text = `${version} is running and confirmed.`
  return { outcome: 'installed', running: version, available: version, channel, text }
}

/** Returns the result if a new version was tried and rolled back. */
async function rolledBackSince(
  before: Before,
  { stateDir }: AgentSettings,
  { running, available, channel }: UpdateStatus,
): Promise<UpdateResult | undefined> {
  const { tries } = await versionsIn(stateDir)
  const last = (await loadUpdateHistory(stateDir)).failed.at(-1)
  if (last === undefined || tries <= before.tries) return undefined
  const text = `${last.version} was tried and rolled back: ${last.why}.`
  return { outcome: 'rolled-back', running, available, channel, text }
}

function noAgent(): UpdateError {
  return new UpdateError('no-agent', 'the agent is not running on this machine', {
    hint: 'Start it with "systemctl start muster-agent". To only check for an update, run "muster-agent update --check".',
  })
}
