import { agentFingerprint } from '@muster/clusters/deploy/agent-pins.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { print, printJson } from '@muster/runtime/commands/command-io.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { type Command, InvalidArgumentError } from 'commander'
import { Type } from 'typebox'
import { Value } from 'typebox/value'
import { type AgentFlags, type AgentSettings, loadAgentSettings, requireDriver } from '../../config/agent-settings.ts'
import { requireAgentKeys } from '../../enrollment/agent-keys.ts'
import { type Enrollment, readEnrollment, requireEnrollment } from '../../enrollment/enrollment.ts'
import type { AgentIo } from '../agent-io.ts'
import { withAgentOptions } from '../agent-options.ts'
import { openApi } from '../open-api.ts'
import { requestAgent } from '../request-agent.ts'
import { runCommand } from '../run-command.ts'
import { checkAddresses } from './addresses.ts'
import { type CheckResult, failedCheck, tryCheck } from './check.ts'
import { checkCloud } from './cloud.ts'
import { checkVmAgent } from './vm-agent.ts'

interface DoctorFlags extends AgentFlags {
  readonly json?: boolean
  readonly machine?: boolean
  readonly minutes: number
}

const MAX_MINUTES = 120

const HELP = `
Without --machine, nothing is created or changed in the cloud. If all checks pass, a running agent retries failed launches immediately.
Exit codes: 0 all checks passed, possibly with warnings, 1 a check failed.`

/** Registers `doctor`, which diagnoses problems and suggests fixes. */
export function registerDoctor(program: Command, io: AgentIo): void {
  withAgentOptions(program.command('doctor').description('check configuration, cloud, coordinator, addresses and port'))
    .option('--json', 'print JSON')
    .option(
      '--machine',
      'launch a small test machine, wait for it to join, then verify its deletion (stop the agent first)',
    )
    .option('--minutes <n>', 'how long to wait for the test machine to join', parseMinutes, 15)
    .addHelpText('after', HELP)
    .action((flags: DoctorFlags) => runCommand(io, flags.json === true, () => doctor(io, flags)))
}

async function doctor(io: AgentIo, flags: DoctorFlags): Promise<ExitCode> {
  const results = await runChecks(io, flags)
  const allPassed = results.every(({ isOk }) => isOk)
  const checks = allPassed
    ? [...results, ...(flags.machine === true ? await runMachineChecks(io, flags) : [await triggerRetry(io, flags)])]
    : results
  if (flags.json === true) printJson(io, { checks })
  else for (const check of checks) for (const line of formatCheck(check)) print(io, line)
  return checks.every(({ isOk }) => isOk) ? EXIT.done : EXIT.failed
}

async function runChecks(io: AgentIo, flags: DoctorFlags): Promise<readonly CheckResult[]> {
  let settings: AgentSettings | undefined
  const configurationCheck = await tryCheck('configuration', async () => {
    settings = await loadAgentSettings(flags)
    return `the driver is ${requireDriver(settings, flags.config).name}`
  })
  // All other checks need the settings.
  if (settings === undefined) return [configurationCheck]
  return [
    configurationCheck,
    ...checkGuests(settings),
    ...(await checkEnrollment(settings, io.signal)),
    ...(await checkCloud(settings, io)),
    await checkAddresses(settings),
    ...(await checkVmAgent(settings, {
      isAgentRunning: await isAgentRunning(settings, io.signal),
      checksPort: flags.machine !== true,
      signal: io.signal,
    })),
  ]
}

/** Sends a request that changes nothing. An agent that refuses it, or hangs, is running too. */
function isAgentRunning(settings: AgentSettings, signal: AbortSignal): Promise<boolean> {
  return requestAgent(settings, 'ping', decodeResponse, signal).then(
    (response) => response !== undefined,
    () => true,
  )
}

/** Reports that guests are refused. That is a problem only if the configuration itself lists some. */
function checkGuests({ driver, users }: AgentSettings): readonly CheckResult[] {
  const notice = driver?.guestNotice(driver.settings)
  return notice === undefined ? [] : [{ name: 'guests', isOk: users.length === 0, ...notice }]
}

const Response = Type.Object({ type: Type.Literal('trying') })
const decodeResponse = (message: object) => (Value.Check(Response, message) ? message : undefined)

/** Clears a running agent's backoffs after all checks have passed, so that it retries immediately. */
async function triggerRetry(io: AgentIo, flags: DoctorFlags): Promise<CheckResult> {
  const settings = await loadAgentSettings(flags)
  return tryCheck('agent', async () => {
    const response = await requestAgent(settings, 'try-again', decodeResponse, io.signal)
    return response === undefined ? 'is not running' : 'is retrying failed launches now'
  })
}

async function runMachineChecks(io: AgentIo, flags: DoctorFlags): Promise<readonly CheckResult[]> {
  const settings = await loadAgentSettings(flags)
  if ((await requestAgent(settings, 'try-again', decodeResponse, io.signal)) !== undefined) {
    const hint = 'Stop the agent for this check: systemctl stop muster-cloud-agent. Its machines keep running.'
    const message = 'the running agent is using the port that machines connect to'
    return [{ name: 'machine', isOk: false, message, hint }]
  }
  const { checkMachine } = await import('./machine.ts')
  try {
    return await checkMachine(settings, io, flags.minutes * 60_000)
  } catch (error) {
    io.signal.throwIfAborted()
    return [failedCheck('machine', error)]
  }
}

function parseMinutes(value: string): number {
  const minutes = Number(value)
  if (Number.isInteger(minutes) && minutes >= 1 && minutes <= MAX_MINUTES) return minutes
  throw new InvalidArgumentError(`It must be a number from 1 to ${MAX_MINUTES}.`)
}

function formatCheck({ name, isOk, isWarning, message, hint, details }: CheckResult): readonly string[] {
  const detailLines = [...(hint === undefined ? [] : [hint]), ...(details === undefined ? [] : details.split('\n'))]
  const lines = detailLines.map((line) => `${' '.repeat(23)}${printable(line)}`)
  const outcome = isWarning === true ? 'warning' : isOk ? 'ok     ' : 'problem'
  return [`${outcome} ${name.padEnd(14)} ${message}`, ...lines]
}

/** Checks the state folder, the enrollment, and that the coordinator is reachable. */
async function checkEnrollment({ stateFolder }: AgentSettings, signal: AbortSignal): Promise<readonly CheckResult[]> {
  const stateFolderCheck = await tryCheck('state folder', async () => {
    // There are no keys to check before the first enrollment.
    const existing = await readEnrollment(stateFolder)
    if (existing !== undefined) await requireAgentKeys(stateFolder, existing)
    return stateFolder
  })
  let enrollment: Enrollment | undefined
  const enrollmentCheck = await tryCheck('enrollment', async () => {
    enrollment = await requireEnrollment(stateFolder)
    const { identity, sealing } = await requireAgentKeys(stateFolder, enrollment)
    return `cloud ${enrollment.agent.name} at ${enrollment.coordinatorUrl}, agent key ${agentFingerprint({ peer: identity.peer, sealing })}`
  })
  if (enrollment === undefined) return [stateFolderCheck, enrollmentCheck]
  return [stateFolderCheck, enrollmentCheck, await checkCoordinator(enrollment, signal)]
}

async function checkCoordinator({ coordinatorUrl }: Enrollment, signal: AbortSignal): Promise<CheckResult> {
  const result = await tryCheck('coordinator', async () => {
    const { version } = await openApi(coordinatorUrl).meta({ signal })
    return `${coordinatorUrl} is reachable (${version})`
  })
  return result
}
