import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { type CommandIo, print, printJson } from '@muster/runtime/commands/command-io.ts'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import { SYSTEM_PATH } from '@muster/runtime/process/system-environment.ts'
import { type Command, Option } from 'commander'
import { loadAgentSettings } from '../../agent/agent-settings.ts'
import { loadPairingRecord } from '../../machine/pairing-record.ts'
import { runCommand } from '../command-error.ts'
import { applyDepsFor, type MachineOptions, withMachineOptions } from '../machine-options.ts'
import { coordinatorCheck } from './check-coordinator.ts'
import { namesCheck } from './check-dns.ts'
import type { DoctorCheck, DoctorResult, DoctorSubject } from './checks.ts'
import { clockCheck, diskCheck, nodeCheck, rightsCheck, stateCheck, systemdCheck, toolsCheck } from './checks.ts'

/** All checks, in the order in which they are shown. */
const CHECKS: readonly DoctorCheck[] = [
  nodeCheck,
  rightsCheck,
  stateCheck,
  diskCheck,
  toolsCheck,
  systemdCheck,
  clockCheck,
  coordinatorCheck,
  namesCheck,
]

interface DoctorFlags extends MachineOptions {
  readonly json?: boolean
  readonly coordinator?: string
}

/** Registers `doctor`, which checks the agent's prerequisites and suggests fixes. */
export function registerDoctor(program: Command, io: CommandIo): void {
  withMachineOptions(program.command('doctor').description('check that the agent can work on this machine'))
    .addOption(new Option('--coordinator <url>', 'address of the coordinator').env('MUSTER_COORDINATOR'))
    .option('--json', 'print JSON')
    .addHelpText('after', '\nExit codes: 0 no failures (warnings are allowed), 1 a check failed.')
    .action((flags: DoctorFlags) => runCommand(io, flags.json === true, () => doctor(io, flags)))
}

async function doctor(io: CommandIo, flags: DoctorFlags) {
  const { root, stateDirectory, clock } = await applyDepsFor(io, flags)
  const { coordinator, config } = flags
  const settings = await loadAgentSettings(
    { ...withoutUndefined({ coordinator, config }) },
    { needsCoordinator: false },
  )
  const coordinatorUrl = settings.coordinatorUrl || (await pairedWith(stateDirectory))
  // The host's DNS does not apply to a tree.
  const dnsListen = root === '/' ? settings.dnsListen : undefined
  const subject = { root, stateDirectory, coordinatorUrl, dnsListen, clock, path: SYSTEM_PATH, signal: io.signal }
  const results = await examine(subject)
  if (flags.json === true) printJson(io, { checks: results })
  else for (const result of results) for (const line of linesOf(result)) print(io, line)
  return results.some(({ status }) => status === 'fail') ? EXIT.failed : EXIT.done
}

/** Returns a paired machine's coordinator. An unreadable record is left to the state check. */
async function pairedWith(stateDirectory: string): Promise<string | undefined> {
  const record = await loadPairingRecord(stateDirectory).catch(() => undefined)
  return record?.coordinatorUrl
}

/** Runs all checks independently. */
export function examine(subject: DoctorSubject): Promise<readonly (DoctorResult & { readonly name: string })[]> {
  return Promise.all(CHECKS.map(async (check) => ({ name: check.name, ...(await check.run(subject)) })))
}

function linesOf(result: DoctorResult & { readonly name: string }): readonly string[] {
  const line = `${result.status.padEnd(5)}${result.name.padEnd(12)} ${result.message}`
  return result.hint === undefined ? [line] : [line, `${' '.repeat(18)}${result.hint}`]
}
