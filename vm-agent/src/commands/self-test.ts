import { type CommandIo, print } from '@muster/runtime/commands/command-io.ts'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { loadAgentSettings } from '../agent/agent-settings.ts'
import { readApplyStatus } from '../apply/state/apply-status.ts'
import { AGENT_VERSION } from '../machine/agent-version.ts'
import { readMachineFacts } from '../machine/machine-facts.ts'
import { loadPairingRecord } from '../machine/pairing-record.ts'
import { loadUpdateHistory } from '../update/update-history.ts'
import { runCommand } from './command-error.ts'
import { applyDepsFor, type MachineOptions, withMachineOptions } from './machine-options.ts'

/**
 * Registers `self-test`, which the previous version runs to check that this one works here. It loads the whole program
 * and reads the settings and state, without changing anything.
 */
export function registerSelfTest(program: Command, io: CommandIo): void {
  withMachineOptions(
    program.command('self-test', { hidden: true }).description('check that this program works here'),
  ).action((flags: MachineOptions) => runCommand(io, false, () => selfTest(io, flags)))
}

async function selfTest(io: CommandIo, flags: MachineOptions) {
  const { root, stateDirectory, clock } = await applyDepsFor(io, flags)
  await Promise.all([import('./run.ts'), import('../cluster/open-network-session.ts')])
  await loadAgentSettings(flags.config === undefined ? {} : { config: flags.config }, { needsCoordinator: false })
  await Promise.all([
    loadPairingRecord(stateDirectory),
    readApplyStatus(stateDirectory),
    loadUpdateHistory(stateDirectory),
  ])
  await readMachineFacts({ clock }, { root, signal: io.signal })
  print(io, `${AGENT_VERSION} works here`)
  return EXIT.done
}
