import { printable } from '@muster/protocol/encoding/printable.ts'
import { print, printJson } from '@muster/runtime/commands/command-io.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { type Command, InvalidArgumentError } from 'commander'
import { Type } from 'typebox'
import { Value } from 'typebox/value'
import { type AgentFlags, type AgentSettings, loadAgentSettings, requireDriver } from '../../agent/agent-settings.ts'
import type { AgentIo } from '../agent-io.ts'
import { withAgentOptions } from '../agent-options.ts'
import { askAgent } from '../ask-agent.ts'
import { runCommand } from '../run-command.ts'
import { checkAddresses } from './addresses.ts'
import { type CheckResult, failedCheck, tryCheck } from './check.ts'
import { checkCloud } from './cloud.ts'
import { checkEnrollment } from './enrollment.ts'

interface DoctorFlags extends AgentFlags {
  readonly json?: boolean
  readonly machine?: boolean
  readonly minutes: number
}

const MAX_MINUTES = 120

const HELP = `
Without --machine it makes nothing, and changes nothing. When all is well, a running agent tries again at once what had failed.
Exit codes: 0 all is well, 1 there is a problem.`

/** Adds `doctor`: what could keep the agent from its work, and what to do about it. */
export function registerDoctor(program: Command, io: AgentIo): void {
  withAgentOptions(program.command('doctor').description('check configuration, cloud, coordinator and addresses'))
    .option('--json', 'print JSON')
    .option('--machine', 'make the smallest machine, let it join, and delete it; stop the agent first')
    .option('--minutes <n>', 'longest time until that machine must have joined', minutesOf, 15)
    .addHelpText('after', HELP)
    .action((flags: DoctorFlags) => runCommand(io, flags.json === true, () => doctor(io, flags)))
}

async function doctor(io: AgentIo, flags: DoctorFlags): Promise<ExitCode> {
  const settled = await examine(io, flags)
  const isWell = settled.every(({ isOk }) => isOk)
  const checks = isWell ? [...settled, await (flags.machine === true ? tryMachine : tellAgent)(io, flags)] : settled
  if (flags.json === true) printJson(io, { checks })
  else for (const check of checks) for (const line of linesOf(check)) print(io, line)
  return checks.every(({ isOk }) => isOk) ? EXIT.done : EXIT.failed
}

async function examine(io: AgentIo, flags: AgentFlags): Promise<readonly CheckResult[]> {
  let settings: AgentSettings | undefined
  const configuration = await tryCheck('configuration', async () => {
    settings = await loadAgentSettings(flags)
    return `the driver is ${requireDriver(settings, flags.config).name}`
  })
  // Without settings nothing else can be looked at.
  if (settings === undefined) return [configuration]
  return [
    configuration,
    ...(await checkEnrollment(settings, io.signal)),
    ...(await checkCloud(settings, io)),
    await checkAddresses(settings),
  ]
}

const Answer = Type.Object({ type: Type.Literal('trying') })
const decodeAnswer = (message: object) => (Value.Check(Answer, message) ? message : undefined)

/** When all is well, a running agent need not wait any longer before it tries again what had failed. */
async function tellAgent(io: AgentIo, flags: DoctorFlags): Promise<CheckResult> {
  const settings = await loadAgentSettings(flags)
  return tryCheck('agent', async () => {
    const answer = await askAgent(settings, 'try-again', decodeAnswer, io.signal)
    return answer === undefined ? 'is not running' : 'tries again now what had failed'
  })
}

async function tryMachine(io: AgentIo, flags: DoctorFlags): Promise<CheckResult> {
  const settings = await loadAgentSettings(flags)
  if ((await askAgent(settings, 'try-again', decodeAnswer, io.signal)) !== undefined) {
    const hint = 'Stop it for this check: systemctl stop muster-cloud-agent. Its machines run on.'
    return { name: 'machine', isOk: false, message: 'the running agent has the port that machines connect to', hint }
  }
  const { checkMachine } = await import('./machine.ts')
  try {
    return await checkMachine(settings, io, flags.minutes * 60_000)
  } catch (error) {
    io.signal.throwIfAborted()
    return failedCheck('machine', error)
  }
}

function minutesOf(value: string): number {
  const minutes = Number(value)
  if (Number.isInteger(minutes) && minutes >= 1 && minutes <= MAX_MINUTES) return minutes
  throw new InvalidArgumentError(`It must be a number from 1 to ${MAX_MINUTES}.`)
}

function linesOf({ name, isOk, message, hint, details }: CheckResult): readonly string[] {
  const more = [...(hint === undefined ? [] : [hint]), ...(details === undefined ? [] : details.split('\n'))]
  const lines = more.map((line) => `${' '.repeat(23)}${printable(line)}`)
  return [`${isOk ? 'ok     ' : 'problem'} ${name.padEnd(14)} ${message}`, ...lines]
}
