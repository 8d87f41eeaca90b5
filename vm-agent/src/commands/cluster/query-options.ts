import type { CommandIo } from '@muster/runtime/commands/command-io.ts'
import type { Command } from 'commander'
import type { AgentLocation } from '../../control/control-client.ts'
import type { Follow } from '../../control/messages.ts'
import { applyDepsFor, type MachineOptions, withMachineOptions } from '../machine-options.ts'

/** Options of commands that query the running agent. */
export interface QueryOptions extends MachineOptions {
  readonly json?: boolean
  readonly watch?: boolean
}

/** Adds `--root`, `--state` and `--json`. */
export function withQueryOptions(command: Command): Command {
  return withMachineOptions(command).option('--json', 'print JSON')
}

/** Locates the agent that these options refer to. @throws {CommandError} bad-root */
export async function locateAgent(io: CommandIo, options: MachineOptions): Promise<AgentLocation> {
  const { stateDirectory } = await applyDepsFor(io, options)
  return { stateDirectory }
}

/** With `--watch`, tables refresh periodically to keep ages current, while JSON is printed only on changes. */
export function followOf({ watch, json }: QueryOptions): Follow {
  if (watch !== true) return 'no'
  return json === true ? 'changes' : 'ages'
}
